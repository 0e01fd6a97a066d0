<?xml version='1.0' encoding='UTF-8'?>
<!-- Both passwords are "pencil", with the salt of RFC 5802. -->
<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'>
<!-- As Prosody writes an account. -->
<user name='ann'>
  <scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-1'>
    <iter-count>4096</iter-count><salt>QSXCR+Q6sek8bf92</salt>
    <server-key>D+CSWLOshSulAsxiupA+qs2/fTE=</server-key><stored-key>6dlGYMOdZcOPutkcNY8U2g7vK9Y=</stored-key>
  </scram-credentials>
  <query xmlns='jabber:iq:roster'>
    <item jid='bob@localhost' subscription='to' name='Bob'><group>Choir</group><group>Choir</group><group/></item>
    <item jid='bot@example.net/desk'/>
  </query>
  <presence from='bob@localhost' type='subscribe'><status>Hello</status></presence>
  <query xmlns='jabber:iq:private'>
    <storage xmlns='storage:bookmarks'><conference jid='old@conference.localhost'/><url url='https://example.org/'/></storage>
  </query>
  <pubsub xmlns='http://jabber.org/protocol/pubsub#owner'>
    <configure node='urn:xmpp:vcard4'><x xmlns='jabber:x:data' type='submit'>
      <field var='pubsub#access_model'><value>open</value></field><field var='pubsub#max_items'/>
      <field var='pubsub#item_expire'><value>86400</value></field>
    </x></configure>
    <subscriptions node='urn:xmpp:vcard4'><subscription jid='bob@localhost' subscription='subscribed'/></subscriptions>
    <configure node='diary'><x xmlns='jabber:x:data' type='submit'>
      <field var='pubsub#access_model'><value>authorize</value></field>
    </x></configure>
  </pubsub>
  <pubsub xmlns='http://jabber.org/protocol/pubsub'>
    <items node='urn:xmpp:bookmarks:1'>
      <item id='choir@conference.localhost'><conference xmlns='urn:xmpp:bookmarks:1' autojoin='1'/></item>
    </items>
    <items node='urn:xmpp:vcard4'>
      <item id='current'><vcard xmlns='urn:ietf:params:xml:ns:vcard-4.0'><fn><text>Ann Lee</text></fn></vcard></item>
    </items>
    <items node='diary'><item id='z'><day xmlns='urn:example'>LARGE</day></item><item><day xmlns='urn:example'/></item></items>
  </pubsub>
</user>
<!-- As ejabberd writes one. -->
<user name='bob'>
  <scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-1'>
    <iter-count>4096</iter-count><salt>UVNYQ1IrUTZzZWs4YmY5Mg==</salt>
    <server-key>RCtDU1dMT3NoU3VsQXN4aXVwQStxczIvZlRFPQ==</server-key>
    <stored-key>NmRsR1lNT2RaY09QdXRrY05ZOFUyZzd2SzlZPQ==</stored-key>
  </scram-credentials>
  <vCard xmlns='vcard-temp'><PHOTO><BINVAL>R0lGODlhAQABAAAAADs=</BINVAL></PHOTO><FN>Bob</FN></vCard>
  <offline-messages><message xmlns='jabber:client'/></offline-messages>
  <query xmlns='jabber:iq:privacy'><default name='own'/><list name='own'>
    <item type='jid' value='spam.example' action='deny' order='0'/>
    <item type='jid' value='ann@localhost' action='deny' order='1'><presence-out/></item>
  </list></query>
  <query xmlns='jabber:iq:roster'><item jid='ann@localhost' subscription='from' ask='subscribe'/></query>
  <query xmlns='jabber:iq:private'>
    <storage xmlns='storage:bookmarks'><conference jid='choir@conference.localhost'/><conference jid='@'/></storage>
  </query>
</user>
<user name='cy'><login xmlns='urn:conclave:account:1' source='ldap' subject='7' suspended='true'/></user>
</host></server-data>
