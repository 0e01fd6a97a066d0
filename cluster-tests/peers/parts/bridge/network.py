"""The smallest network that slidge can bridge. It answers an XMPP headline with a picture."""

# Only the environment of the case has slidge.
from slidge import BaseGateway, BaseSession  # type: ignore[import-not-found]
from slixmpp import Message


class Gateway(BaseGateway):  # type: ignore[misc]
    COMPONENT_NAME = "Pictures"

    def __init__(self) -> None:
        super().__init__()
        self.add_event_handler("message", self.send_picture)

    async def send_picture(self, message: Message) -> None:
        if message["type"] == "headline":
            await self.send_qr(message["body"], mto=message["from"])

    async def validate(self, *_: object) -> None:
        """Nobody registers."""


class Session(BaseSession):  # type: ignore[misc]
    """slidge demands this class."""
