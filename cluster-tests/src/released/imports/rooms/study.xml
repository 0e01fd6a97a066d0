<?xml version='1.0' encoding='UTF-8'?>
<room xmlns='urn:conclave:room:1' jid='study@conference.localhost'>
<x xmlns='jabber:x:data' type='form'>
  <field var='muc#roomconfig_membersonly'><value>1</value></field>
</x>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='dario@localhost'/>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='member' jid='dora@example.net' nick='Dora'>
  <offline-copies xmlns='urn:conclave:room:1'/>
</item>
</room>
