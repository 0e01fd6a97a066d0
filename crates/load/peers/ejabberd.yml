hosts: [localhost]
loglevel: warning
auth_password_format: scram
registration_timeout: infinity
acme: {auto: false}
#day: auth_scram_hash: sha256
#day: certfiles: ["@DIR@/localhost.pem"]
listen:
  - port: @PORT@
    ip: "127.0.0.1"
    module: ejabberd_c2s
    backlog: 1024
    #day: starttls: true
shaper_rules:
  max_user_sessions: 10000
modules:
  mod_disco: {}
  mod_register: {}
  mod_muc:
    host: conference.localhost
    history_size: 20
    max_users: 2000
    max_users_presence: 2000
    max_user_conferences: 2000
    default_room_options:
      max_users: 2000
      #archives: mam: true
      #day: mam: true
  #archives: mod_mam: {}
  #accounts: mod_roster: {}
  #accounts: mod_carboncopy: {}
  #accounts: mod_mam: {default: always}
  #day: mod_roster: {versioning: true}
  #day: mod_carboncopy: {}
  #day: mod_mam: {default: always, assume_mam_usage: true}
  #day: mod_ping: {}
  #day: mod_stream_mgmt: {resend_on_timeout: if_offline}
