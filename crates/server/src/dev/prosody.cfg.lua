
-- Prosody runs in the directory of this file.
data_path = "."
certificates = "."
ssl = { certificate = "../cert.pem", key = "../key.pem" }
log = { info = "*console" }
run_as_root = true
interfaces = { "127.0.0.1" }
component_interfaces = { "127.0.0.1" }
c2s_require_encryption = false
allow_unencrypted_plain_auth = true
authentication = "internal_plain"
modules_enabled = { "saslauth", "tls", "disco", "roster", "ping", "pep", "private", "vcard_legacy", "carbons" }
modules_disabled = { "s2s" }

VirtualHost "localhost"

-- A site adds only these lines to its own Prosody.
Component "conference.localhost"
component_secret = "@SECRET@"
component_conflict_resolve = "kick_old"
