-- Written by `conclave setup`. Closes each port of HAProxy while it leads to no node.
--
-- A client tries the next address of a name only if TCP fails. By itself, the HAProxy of a machine that is cut off from the
-- others would accept each connection, and then close it.

-- Short beside the interval of the health checks.
local INTERVAL_MS = 250

-- Other sections of haproxy.cfg are left alone.
local SECTIONS = { "c2s", "c2s_tls", "websocket", "api" }

local function has_server(proxy)
    local stats = proxy:get_stats()
    return stats.act + stats.bck > 0
end

local function follow_servers(proxy)
    while true do
        repeat core.msleep(INTERVAL_MS) until not has_server(proxy)
        proxy:pause()

        repeat core.msleep(INTERVAL_MS) until has_server(proxy)
        proxy:resume()
    end
end

for _, name in ipairs(SECTIONS) do
    core.register_task(function()
        local proxy = core.backends[name]
        if proxy then follow_servers(proxy) end
    end)
end
