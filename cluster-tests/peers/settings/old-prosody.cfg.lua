ssl = { certificate = "/etc/prosody/peer.pem", key = "/etc/prosody/peer.key" }
log = { info = "*console" }
gc = { mode = "incremental", threshold = 400, speed = 200 }
network_settings = { nagle = false }
c2s_require_encryption = false
allow_unencrypted_plain_auth = true
allow_registration = true
$logins
modules_enabled = { "saslauth", "tls", "disco", "register", "roster", "pep", "private", "bookmarks", "blocklist", "mam", "admin_shell" }
$manual
VirtualHost "example.org"

Component "conference.example.org" "muc"
modules_enabled = { "muc_mam" }
