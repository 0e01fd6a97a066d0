<?xml version='1.0' encoding='UTF-8'?>
<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'><user name='user'>
<query xmlns='jabber:iq:roster'><item jid='nurse@localhost' subscription='none' name='Nurse'><group>House</group></item></query>
<presence xmlns='jabber:client' to='user@localhost' from='user2@localhost' type='subscribe'><status>It is I</status></presence>
<query xmlns='jabber:iq:privacy'><default name='blocklist'/><list name='blocklist'><item type='jid' value='tybalt@localhost' action='deny' order='0'/></list></query>
<prefs xmlns='urn:xmpp:mam:2' default='roster'><always/><never/></prefs>
<vCard xmlns='vcard-temp'><FN>Juliet</FN></vCard>
<query xmlns='jabber:iq:private'>
<notes xmlns='urn:example:notes'>LARGE</notes>
<storage xmlns='storage:bookmarks'><conference name='Garden' jid='garden@conference.localhost'/></storage></query>
<pubsub xmlns='http://jabber.org/protocol/pubsub#owner'>
<configure node='urn:example:keys'><x xmlns='jabber:x:data' type='submit'><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/pubsub#node_config</value></field><field var='pubsub#access_model'><value>presence</value></field><field var='pubsub#max_items'><value>1</value></field><field var='pubsub#send_last_published_item'><value>on_sub_and_presence</value></field><field var='pubsub#itemreply'><value>owner</value></field><field var='pubsub#persist_items'><value>1</value></field><field var='pubsub#notify_retract'><value>1</value></field><field var='pubsub#notify_delete'><value>1</value></field></x></configure>
<subscriptions node='urn:example:keys'><subscription jid='user@localhost' subscription='subscribed'/></subscriptions>
<configure node='urn:xmpp:bookmarks:1'><x xmlns='jabber:x:data' type='submit'><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/pubsub#node_config</value></field><field var='pubsub#access_model'><value>whitelist</value></field><field var='pubsub#max_items'><value>max</value></field><field var='pubsub#send_last_published_item'><value>never</value></field><field var='pubsub#itemreply'><value>owner</value></field><field var='pubsub#persist_items'><value>1</value></field><field var='pubsub#notify_retract'><value>1</value></field><field var='pubsub#notify_delete'><value>1</value></field></x></configure></pubsub>
<pubsub xmlns='http://jabber.org/protocol/pubsub'>
<items node='urn:example:keys'><item id='current'><keys xmlns='urn:example:keys'>LARGE</keys></item></items>
<items node='urn:xmpp:bookmarks:1'><item id='garden@conference.localhost'><conference xmlns='urn:xmpp:bookmarks:1' name='Garden'/></item></items></pubsub>
<archive xmlns='urn:xmpp:pie:0#mam'>
</archive>
</user></host></server-data>
