data_path = "$dir/data"
certificates = "$dir/data"
ssl = { certificate = "$dir/peer.pem", key = "$dir/peer.key", cafile = "$dir/ca.pem" }
log = { { levels = { min = "info" }, to = "console", timestamps = true } }
run_as_root = true
interfaces = { "$address" }
component_interfaces = { "$address" }
s2s_direct_tls_ports = { 5270 }
-- No trust anchor, because the names of the test have no DNSSEC.
unbound = { resolvconf = true, trustfile = "/dev/null" }
-- With the default, Prosody spends most of its time collecting garbage.
gc = { mode = "incremental", threshold = 400, speed = 200 }
network_settings = { nagle = false }
c2s_require_encryption = false
allow_unencrypted_plain_auth = true
allow_registration = true
authentication = "internal_plain"
s2s_secure_auth = not $dialback
s2s_stanza_size_limit = $stanza_bytes_max
-- The manual's advice. Prosody forgets unacknowledged stanzas above this number, by default 500.
smacks_max_queue_size = 10000
modules_enabled = {
  "saslauth", "tls", "disco", "register", "roster", "ping", "vcard", "blocklist", "smacks",
  $dialback and "dialback" or nil,
}
-- An invitation that one scenario leaves would reach the next.
modules_disabled = { "offline" }

VirtualHost "site.example"
modules_enabled = { $push and "cloud_notify" or nil }
push_notification_with_body = true

Component "rooms.site.example" "muc"
muc_room_locking = false
modules_enabled = { $room_archives and "muc_mam" or nil }
storage = { muc_log = "memory" }
storage_archive_item_limit = 100000

Component "conference.site.example"
component_secret = "$secret"
component_conflict_resolve = "kick_old"
validate_from_addresses = $validates_senders

Component "halls.site.example"
component_secret = "$secret"
component_conflict_resolve = "kick_old"

Component "crowd.example"
component_secret = "$secret"

$lists
