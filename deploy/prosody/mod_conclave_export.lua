-- Exports the accounts of one virtual host as files of XEP-0227, for `conclave import`:
--
--   prosodyctl mod_conclave_export example.org /var/lib/prosody/export
--
-- It reads through Prosody's own storage modules, and changes nothing. Prosody may keep running.

---@class Module
---@field set_global fun(self: Module)
---@field command fun(arguments: string[]): integer
local module = module --[[@as Module]]

module:set_global()

local config = require "core.configmanager"
local modules = require "core.modulemanager"
local storage = require "core.storagemanager"
local datetime = require "util.datetime"
local hashes = require "util.hashes"
local jids = require "util.jid"
local paths = require "util.paths"
local st = require "util.stanza"

local PIE = "urn:xmpp:pie:0"
local CLIENT = "jabber:client"
local CONCLAVE = "urn:conclave:account:1"

---@class Stanza
---@field attr table<string, string>
---@field tags Stanza[]
---@field tag fun(self: Stanza, name: string, attributes: table<string, string>?): Stanza
---@field text_tag fun(self: Stanza, name: string, text: string): Stanza
---@field add_child fun(self: Stanza, child: Stanza): Stanza
---@field up fun(self: Stanza): Stanza
---@field top_tag fun(self: Stanza): string

---@class Store
---@field users fun(self: Store): fun(): string?
---@field get fun(self: Store, user: string): table?, string?
---@field set fun(self: Store, user: string, data: table): boolean?, string?
---@field find fun(self: Store, user: string): (fun(): string?, Stanza, number, string)?, string?
---@field append fun(self: Store, user: string, id: string, item: Stanza, time: number, with: string): boolean?, string?

---@class Account
---@field host string
---@field name string
---@field document Stanza The `<server-data/>`, without the messages.

---@class Group
---@field name string
---@field is_public boolean
---@field members string[] Their bare JIDs.

---The name of the store with personal archives.
---@param host string
---@return string
local function archive_store(host)
	return config.get(host, "archive_store") or "archive"
end

---@param host string
---@param store string
---@param kind "keyval"|"archive"
---@return Store
local function open(host, store, kind)
	return assert(storage.open(host, store, kind))
end

---An account that logs in by LDAP has no record in `accounts`, so the names come from all stores.
---@param host string
---@return string[]
local function account_names(host)
	local kinds = { accounts = "keyval", roster = "keyval", vcard = "keyval", private = "keyval", pep = "keyval" }
	kinds.blocklist = "keyval"
	kinds.offline = "archive"
	kinds[archive_store(host)] = "archive"

	local names, is_listed = {}, {}
	for store, kind in pairs(kinds) do
		for name in open(host, store, kind):users() do
			if name ~= "" and not is_listed[name] then
				is_listed[name] = true
				table.insert(names, name)
			end
		end
	end
	return names
end

---A record that cannot be read stops the export: an account without its blocklist would be open to everybody.
---@param account Account
---@param store string
---@return table?
local function record(account, store)
	local data, failure = open(account.host, store, "keyval"):get(account.name)
	assert(data or not failure, failure)
	return data
end

---@param account Account
---@param store string
---@return fun(): string?, Stanza, number, string
local function items(account, store)
	local iterator, failure = open(account.host, store, "archive"):find(account.name)
	return (assert(iterator, failure))
end

---A store of Prosody's module for XEP-0227, which writes into the account's document.
---@param account Account
---@param store string
---@param kind "keyval"|"archive"
---@return Store
local function open_document(account, store, kind)
	local in_memory = {
		get_user_xml = function() return account.document end,
		set_user_xml = function() return true end,
	}
	return assert(assert(storage.load_driver(account.host, "xep0227")):open_xep0227(store, kind, in_memory))
end

---Prosody makes an attribute of each property of an account, and fails unless its value is a string or a number.
---@param properties table
---@return table
local function without_suspension(properties)
	local kept = {}
	for key, value in pairs(properties) do
		if key ~= "disabled" and key ~= "disabled_meta" then
			kept[key] = type(value) == "number" and value or tostring(value)
		end
	end
	return kept
end

---Prosody 13 also disables an account that waits for its deletion.
---@param account Account
---@param full_name string?
---@return Stanza?
local function login(account, full_name)
	local is_disabled = (record(account, "accounts") or {}).disabled
	if not (is_disabled or full_name) then
		return nil
	end
	return st.stanza("login", { xmlns = CONCLAVE, suspended = is_disabled and "true" or nil, ["full-name"] = full_name })
end

---@param account Account
local function add_standard_stores(account)
	for _, store in ipairs({ "accounts", "roster", "vcard", "private", "pep" }) do
		local data = record(account, store)
		if data and store == "roster" and data[false] then
			data[false].pending = data[false].pending or {}
		end
		if data and store == "accounts" then
			data = without_suspension(data)
		end
		if data then
			assert(open_document(account, store, "keyval"):set(account.name, data))
		end
	end

	for node in pairs(record(account, "pep") or {}) do
		local copy = open_document(account, "pep_" .. node, "archive")
		for id, item, time, with in items(account, "pep_" .. node) do
			assert(copy:append(account.name, id, item, time, with))
		end
	end
end

---XEP-0227 has no blocklists. XEP-0191 maps one to the default privacy list.
---@param blocked table
---@return Stanza
local function privacy_list(blocked)
	local query = st.stanza("query", { xmlns = "jabber:iq:privacy" })
	query:tag("default", { name = "blocklist" }):up():tag("list", { name = "blocklist" })

	local order = 0
	for jid in pairs(blocked) do
		if jid then
			order = order + 1
			query:tag("item", { type = "jid", value = jid, action = "deny", order = tostring(order) }):up()
		end
	end
	return query
end

---The rule for an account that has chosen none. Conclave must not begin to record what Prosody did not.
---@param host string
---@return string|boolean|nil
local function default_policy(host)
	if not modules.get_modules_for_host(host):contains("mam") or config.get(host, "mam_smart_enable") then
		return false
	end
	return config.get(host, "default_archive_policy")
end

---XEP-0441. The key `false` has the rule for all other addresses.
---@param account Account
---@return Stanza?
local function archive_preferences(account)
	local rules = record(account, archive_store(account.host) .. "_prefs") or {}
	local default = rules[false]
	if default == nil then
		default = default_policy(account.host)
	end
	if default == nil and next(rules) == nil then
		return nil
	end

	local always, never = st.stanza("always"), st.stanza("never")
	for jid, is_archived in pairs(rules) do
		if jid then
			(is_archived and always or never):text_tag("jid", jid)
		end
	end

	local names = { [false] = "never", never = "never", roster = "roster" }
	return st.stanza("prefs", { xmlns = "urn:xmpp:mam:2", default = names[default] or "always" }):add_child(always):add_child(never)
end

---@param time number
---@return Stanza
local function delay(time)
	return st.stanza("delay", { xmlns = "urn:xmpp:delay", stamp = datetime.datetime(math.floor(time)) })
end

---Each message has a line of its own, so that the import's report can name it.
---@param account Account
---@param write fun(xml: Stanza|string)
local function write_messages(account, write)
	write("<offline-messages>")
	for _, message, time in items(account, "offline") do
		message.attr.xmlns = CLIENT
		write(message:add_child(delay(time)))
	end
	write("</offline-messages>")

	write("<archive xmlns='urn:xmpp:pie:0#mam'>")
	for id, message, time in items(account, archive_store(account.host)) do
		message.attr.xmlns = CLIENT
		local forwarded = st.stanza("forwarded", { xmlns = "urn:xmpp:forward:0" }):add_child(delay(time)):add_child(message)
		write(st.stanza("result", { xmlns = "urn:xmpp:mam:2", id = id }):add_child(forwarded))
	end
	write("</archive>")
end

---Reads the file of `mod_groups`. A line is `[Group]`, `[+Public group]`, `JID` or `JID=Name`.
---@param host string
---@return Group[] groups
---@return table<string, string> full_names The first name that the file gives each JID.
local function read_groups(host)
	local groups, full_names = {}, {}
	local path = config.get(host, "groups_file")
	if not (path and modules.get_modules_for_host(host):contains("groups")) then
		return groups, full_names
	end

	local by_name = {}
	---@param name string
	---@return Group
	local function named(name)
		if not by_name[name] then
			by_name[name] = { name = name, is_public = false, members = {} }
			table.insert(groups, by_name[name])
		end
		return by_name[name]
	end

	local group = named("default")
	for line in io.lines(paths.resolve_relative_path(prosody.paths.config, path)) do
		local plus, heading = line:match("^%s*%[(%+?)(.-)%]%s*$")
		local member = not heading and jids.prep(line:match("^%s*([^%s=]+)"))
		if heading then
			group = named(heading)
			group.is_public = group.is_public or plus == "+"
		elseif member then
			table.insert(group.members, member)
			full_names[member] = full_names[member] or line:match("=%s*(%S.-)%s*$")
		end
	end
	return groups, full_names
end

---Several hosts can share the file of `mod_groups`. A private group of strangers gives this host's accounts nothing.
---@param group Group
---@param host string
---@return boolean
local function concerns(group, host)
	for _, member in ipairs(group.members) do
		if group.is_public or jids.host(member) == host then
			return true
		end
	end
	return false
end

---@param host string
---@param folder string
---@return table<string, string> full_names
local function export_groups(host, folder)
	local groups, full_names = read_groups(host)

	local document = st.stanza("host", { xmlns = PIE, jid = host })
	for _, group in ipairs(groups) do
		if concerns(group, host) then
			document:tag("group", { xmlns = CONCLAVE, name = group.name, public = group.is_public and "true" or nil })
			for _, member in ipairs(group.members) do
				document:tag("member", { jid = member }):up()
			end
			document:up()
		end
	end

	if #document.tags > 0 then
		local file = assert(io.open(folder .. "/groups.xml", "w"))
		assert(file:write(tostring(document), "\n"))
		assert(file:close())
		print(("groups: %d written"):format(#document.tags))
	end
	return full_names
end

---@param host string
---@param name string
---@param folder string
---@param full_name string?
local function export(host, name, folder, full_name)
	local document = st.stanza("server-data", { xmlns = PIE }):tag("host", { jid = host }):tag("user", { name = name })
	local account = { host = host, name = name, document = document }
	add_standard_stores(account)

	-- A name can be too long for a file, or begin with a dot.
	local file = assert(io.open(("%s/%s_%s.xml"):format(folder, name:gsub("%W", ""):sub(1, 32), hashes.sha1(name, true)), "w"))
	---@param xml Stanza|string
	local function write(xml)
		assert(file:write(tostring(xml), "\n"))
	end

	local host_element = document.tags[1]
	local user = host_element.tags[1]
	write(document:top_tag() .. host_element:top_tag() .. user:top_tag())
	for _, child in ipairs(user.tags) do
		write(child)
	end

	write(login(account, full_name) or "")
	write(privacy_list(record(account, "blocklist") or {}))
	write(archive_preferences(account) or "")
	write_messages(account, write)
	write("</user></host></server-data>")
	assert(file:close())
end

---@param arguments string[]
---@return integer status
function module.command(arguments)
	local host, folder = arguments[1], arguments[2]
	if not (folder and prosody.hosts[host]) or config.get(host, "component_module") then
		io.stderr:write("usage: prosodyctl mod_conclave_export VIRTUAL_HOST FOLDER\n")
		return 2
	end

	storage.initialize_host(host)
	local is_listed, names = pcall(account_names, host)
	if not is_listed then
		io.stderr:write(("cannot list the accounts of %s: %s\n"):format(host, names))
		return 1
	end

	local has_groups, full_names = pcall(export_groups, host, folder)
	if not has_groups then
		io.stderr:write(("cannot export the groups of %s: %s\n"):format(host, full_names))
		return 1
	end

	local failures = 0
	for _, name in ipairs(names) do
		local is_written, failure = pcall(export, host, name, folder, full_names[name .. "@" .. host])
		if not is_written then
			io.stderr:write(("cannot export %s@%s: %s\n"):format(name, host, failure))
			failures = failures + 1
		end
	end

	print(("accounts: %d written"):format(#names - failures))
	return failures == 0 and 0 or 1
end
