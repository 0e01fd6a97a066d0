<user xmlns='urn:xmpp:pie:0' xmlns:xi='http://www.w3.org/2001/XInclude' name='zoë' password='sly-🦊' created='1'>
  <xi:include href='../roster.xml'/>
  <query xmlns='jabber:iq:private'>
    <storage xmlns='storage:bookmarks'><conference jid='🌱@rooms.example.net' minimize='1'/></storage>
    <note xmlns='urn:example'><xi:include href='missing.xml'/></note>
  </query>
  <pubsub xmlns='http://jabber.org/protocol/pubsub#owner'>
    <configure node='urn:xmpp:vcard4'><x xmlns='jabber:x:data' type='submit'>
      <field var='pubsub#access_model'><value>open</value></field>
      <field var='pubsub#deliver_notifications'><value>1</value></field>
      <field var='pubsub#publish_model'><value>open</value></field>
    </x></configure>
    <subscriptions node='urn:xmpp:vcard4'><subscription jid='bob@localhost' subscription='pending'/></subscriptions>
  </pubsub>
  <pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:vcard4'><item id='current'>
    <vcard xmlns='urn:ietf:params:xml:ns:vcard-4.0'>
      <n><surname>Lee</surname><given>Zoë</given><prefix/></n>
      <bday><date>1990-02-03</date></bday>
      <tel><parameters><type><text>work</text><text>cell</text></type></parameters><uri>tel:+1-555</uri></tel>
      <adr><street>Quay 1</street><country>Ireland</country></adr>
      <org><text>Choir</text><text>Altos</text></org>
      <impp><uri>xmpp:zoe@example.net</uri></impp>
      <gender><sex>F</sex></gender>
      <title><text>Soloist</text></title>
      <note><text/></note>
      <group name='home'><email><text>zoe@example.org</text></email></group>
    </vcard>
  </item></items></pubsub>
</user>
