// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    method!([] [] tls::NodeTls [] [fn old_connector(self: &Self) -> &client::Connector] { Self::connector(self) });
}
