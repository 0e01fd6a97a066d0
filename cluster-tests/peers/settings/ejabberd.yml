hosts: [site.example]
loglevel: info
registration_timeout: infinity
acme: {auto: false}
certfiles: ["$dir/peer.pem", "$dir/peer.key"]
ca_file: "$dir/ca.pem"
s2s_use_starttls: required
s2s_max_retry_delay: $retry_seconds_max
listen:
  - {port: 5222, ip: "$address", module: ejabberd_c2s, backlog: 1024}
  - {port: 5269, ip: "$address", module: ejabberd_s2s_in, max_stanza_size: $stanza_bytes_max}
  - {port: 5270, ip: "$address", module: ejabberd_s2s_in, tls: true}
  - port: 5347
    ip: "$address"
    module: ejabberd_service
    max_stanza_size: $stanza_bytes_max
    global_routes: false
    hosts:
      conference.site.example: {password: "$secret"}
      halls.site.example: {password: "$secret"}
      crowd.example: {password: "$secret"}
shaper_rules:
  max_user_sessions: 1000
modules:
  mod_blocking: {}
  mod_disco: {}
  mod_muc: {host: rooms.site.example, default_room_options: {mam: $room_archives}}
  mod_ping: {}
  mod_privacy: {}
  mod_register: {}
  mod_roster: {}
  mod_vcard: {}
  $dialback
  $mam
  $lists
