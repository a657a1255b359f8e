//! Which requests a node serves without a credential.

use super::list::Tokens;
use super::scopes::Need;

/// Which requests need a credential. One that is sent is checked under each rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenRule {
    /// All of them.
    Always,
    /// All of them, as long as the cluster has a token. Otherwise, a client could shed the limits of its token by leaving it out.
    OnceIssued,
    /// None but those for tokens. With this rule, a running cluster can hand out its first tokens without refusing a request.
    Never,
}

/// Settings that decide which requests need a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccessRules {
    /// Which requests need a token or a certificate.
    pub tokens: TokenRule,
    /// Set if only this machine reaches the node.
    pub is_local: bool,
    /// Set if a request without a token or a certificate is served only if its `Host` header names the node.
    pub checks_host: bool,
}

impl AccessRules {
    /// Returns whether requests need a credential even before the cluster has a token.
    pub fn requires_tokens(self) -> bool {
        self.tokens == TokenRule::Always
    }

    /// Returns whether a request without a credential may use an endpoint with this `need`, in a cluster with these `tokens`.
    pub(crate) fn admits_anyone(self, need: Need, tokens: &Tokens) -> bool {
        match (self.tokens, need) {
            // Someone must be able to form the cluster and to create its first token.
            (TokenRule::Always, Need::Init | Need::Tokens) => self.is_local && tokens.is_empty(),
            (TokenRule::Always, _) => false,
            (TokenRule::OnceIssued, _) | (TokenRule::Never, Need::Tokens) => tokens.is_empty(),
            (TokenRule::Never, _) => true,
        }
    }
}
