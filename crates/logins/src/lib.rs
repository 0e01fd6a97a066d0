//! Verifies logins with an LDAP directory or an issuer of tokens.
