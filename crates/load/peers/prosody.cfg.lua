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
modules_enabled = {
  "saslauth", "disco", "register",
  --accounts: "roster", "carbons", "mam",
}
modules_disabled = { "s2s", "limits" }
-- Writes go out at once, as with the other servers.
network_settings = { nagle = false }

VirtualHost "localhost"

Component "conference.localhost" "muc"
max_history_messages = 20
--archives: modules_enabled = { "muc_mam" }
