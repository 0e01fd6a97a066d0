hosts: [example.org]
registration_timeout: infinity
acme: {auto: false}
certfiles: [/etc/ejabberd/peer.pem, /etc/ejabberd/peer.key]
$logins
listen:
  - {port: 5222, module: ejabberd_c2s, starttls: true}
# The settings of the manual end among the modules.
$manual
  mod_admin_extra: {}
  mod_blocking: {}
  mod_disco: {}
  mod_last: {}
  mod_mam: {}
  mod_offline: {}
  mod_privacy: {}
  mod_private: {}
  mod_register: {}
  mod_roster: {}
  mod_vcard: {}
