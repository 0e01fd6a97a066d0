-- The server of the mock push services, which are its components. Without mod_saslauth, it knows only dialback.
local dir = ENV_TEST_DIR
local function files(folder)
  return { certificate = dir .. folder .. "/cert.pem", key = dir .. folder .. "/key.pem" }
end

data_path = dir
certificates = dir .. "/push.example"
log = { { levels = { min = "info" }, to = "console" } }
run_as_root = true
interfaces = { "127.0.0.3" }
component_interfaces = { "127.0.0.3" }
component_secret = ENV_TEST_SECRET
modules_enabled = { "tls", "dialback" }
modules_disabled = { "c2s" }
s2s_secure_auth = false
ssl = files("/push.example")
unbound = { resolvconf = false, forward = ENV_TEST_NAME_SERVER, trustfile = "/dev/null" }

-- Prosody does not start without a host.
VirtualHost "unused.example"

Component "push.example"

Component "conference.push.example"

Component "other.example"
ssl = files("/other.example")
