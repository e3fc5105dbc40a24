package record

// PrefixSignOut is the prefix of the keys of ended sessions.
const PrefixSignOut = "signout/"

// SignOutKey returns the key of the end of a session.
func SignOutKey(session string) string { return PrefixSignOut + session }
