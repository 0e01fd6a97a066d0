//! What users wrote stays text in a terminal.
