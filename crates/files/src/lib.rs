//! The bytes of uploaded files, on disk and in S3.
