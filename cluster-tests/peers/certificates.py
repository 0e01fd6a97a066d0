"""A test authority in `ca.pem`, and certificates with or without a flaw."""

from pathlib import Path
from typing import Literal

from .lab import call, write, write_settings

Kind = Literal["valid", "server-only", "wrong-name", "expired", "self-signed"]

NEW_KEY = ["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]


def create_authority() -> None:
    call(*NEW_KEY, "-x509", "-subj", "/CN=Test authority", "-keyout", "ca.key", "-out", "ca.pem")
    write("ca.index", "")
    write_settings("ca.cnf")


def issue(name: str, domains: list[str], kind: Kind = "valid") -> None:
    """Writes NAME.pem and NAME.key."""
    if not Path("ca.pem").exists():
        create_authority()
    domains = ["other.example"] if kind == "wrong-name" else domains
    request = [*NEW_KEY, "-subj", f"/CN={domains[0]}", "-keyout", f"{name}.key"]
    request += ["-addext", "subjectAltName=" + ",".join(f"DNS:{domain}" for domain in domains)]
    request += ["-addext", "extendedKeyUsage=serverAuth" + ("" if kind == "server-only" else ",clientAuth")]
    if kind == "self-signed":
        call(*request, "-x509", "-out", f"{name}.pem")
        return
    call(*request, "-out", f"{name}.csr")
    dates = ["-startdate", "20200101000000Z", "-enddate", "20200201000000Z"] if kind == "expired" else ["-days", "30"]
    call("openssl", "ca", "-batch", "-notext", "-config", "ca.cnf", *dates, "-in", f"{name}.csr", "-out", f"{name}.pem")
