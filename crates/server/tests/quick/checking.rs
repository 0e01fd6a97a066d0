//! `conclave serve --check`, and mistakes in the files that a node reads.
