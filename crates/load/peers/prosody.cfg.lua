data_path = "@DIR@"
certificates = "@DIR@"
log = { warn = "*console" }
run_as_root = true
interfaces = { "127.0.0.1" }
c2s_ports = { @PORT@ }
c2s_require_encryption = false
allow_unencrypted_plain_auth = true
allow_registration = true
authentication = "internal_hashed"
default_iteration_count = 4096
--day: password_hash = "SHA-256"
--day: ssl = { certificate = "@DIR@/localhost.pem", key = "@DIR@/localhost.pem" }
modules_enabled = {
  "saslauth", "disco", "register",
  --accounts: "roster", "carbons", "mam",
  --day: "roster", "carbons", "mam", "ping", "smacks", "tls",
}
-- Clients catch up from the archive, so no server needs offline storage.
modules_disabled = { "s2s", "limits", "offline" }
-- Writes go out at once, as with the other servers.
network_settings = { nagle = false }
-- Lua's own default. Prosody's 105 saves memory, but more than doubles the CPU time.
gc = { threshold = 200 }

VirtualHost "localhost"

Component "conference.localhost" "muc"
max_history_messages = 20
-- With the default of 100, nearly every message in 200 rooms would swap a room to disk.
muc_room_cache_size = 10000
--day: modules_enabled = { "muc_mam" }
--archives: modules_enabled = { "muc_mam" }
