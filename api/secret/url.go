package secret

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// People seldom escape the passwords in URLs, so this file parses no URL by the standard.

var (
	// urlPattern matches a URL in a text. Its groups are the scheme, the authority, and the rest.
	urlPattern = lazyregexp.New(`([A-Za-z][A-Za-z0-9+.-]*://)([^\s"'<>/?#]*)((?:[^\s"'<>]*[^\s"'<>.,;:)])?)`)
	// urlParam matches a parameter in a URL's query or fragment.
	urlParam = lazyregexp.New(`([?&#;])([^=&#;\s"'<>]+)=([^&#;\s"'<>]*)`)
	// urlToColon matches a URL up to its password or port. Its groups are the scheme, and the user or host.
	urlToColon = lazyregexp.New(`([A-Za-z][A-Za-z0-9+.-]*)://([^\s"'<>/?#:\[]*):`)
	// urlEnd matches what no password has: a space, the end of a quoted value, or the next URL.
	urlEnd = lazyregexp.New(`\s|["'](?:[,:;})\]\s]|$)|://`)
	// port matches the start of a port, or of a placeholder for one.
	port = lazyregexp.New(`^(?:\d*(?:$|[^\w@%+=!~^-])|%[a-z(]|\w*(?i:port)\b)`)
	// certainHost matches an address, a domain, or a host with a port, which are unlikely in a password.
	certainHost = lazyregexp.New(`^(?:localhost|\[.*\]|[\d.]{7,}|[\w.-]+\.[a-z]{2,})$|:\d+$`)
	// maskedPassword matches the result of maskPasswords.
	maskedPassword = lazyregexp.New(`:\*\*\*@|://[^\s/:]*:\*\*\*`)
)

// hasNoLogins reports whether a scheme's URLs have colons for another purpose, such as the tag of an image.
var hasNoLogins = wordSet("docker docker-pullable containerd oci file unix s3 gs")

// MaskURL masks a URL's password, and query values that grant access, such as the signature of an object store.
func MaskURL(s string) string {
	if !strings.Contains(s, "://") {
		return s
	}
	return urlPattern().ReplaceAllStringFunc(maskPasswords(s), maskTokens)
}

// maskPasswords masks the password of each URL in a text.
func maskPasswords(s string) string {
	var out strings.Builder
	done := 0
	for _, m := range urlToColon().FindAllStringSubmatchIndex(s, -1) {
		scheme, user, start := s[m[2]:m[3]], s[m[4]:m[5]], m[1]
		if start < done {
			continue
		}
		tail := s[start:]
		if end := urlEnd().FindStringIndex(tail); end != nil {
			tail = tail[:end[0]]
		}
		if n := passwordLength(strings.ToLower(scheme), user, tail); n > 0 {
			out.WriteString(s[done:start] + Hidden)
			done = start + n
		}
	}
	return out.String() + s[done:]
}

// passwordLength returns the length of the password with which tail, the rest of a URL after "user:", begins.
func passwordLength(scheme, user, tail string) int {
	authority := tail
	if end := strings.IndexAny(tail, `/?#"'<>`); end >= 0 {
		authority = tail[:end]
	}
	at, lastAt := strings.LastIndexByte(authority, '@'), strings.LastIndexByte(tail, '@')
	isPort := port().MatchString(authority)
	// The password may have a character that ends the authority, such as / or #, even after digits.
	endsEarly := lastAt >= 0 && !isNumericPort(authority) && !hasNoLogins(scheme)
	onlyLooksLikePort := lastAt >= 0 && !strings.HasPrefix(scheme, "http") && !certainHost().MatchString(user) &&
		hasCertainHost(tail[lastAt+1:])
	switch {
	case at >= 0 && certainHost().MatchString(authority[at+1:]):
		return at
	case at >= 0, endsEarly, onlyLooksLikePort:
		return lastAt
	case isPort || hasNoLogins(scheme) || strings.Contains(user, "@"):
		return 0
	}
	return len(strings.TrimRight(authority, ".,;:)`")) // a login without a host, as in Airflow's connections
}

// isNumericPort reports whether the rest of an authority is a port, possibly with more servers or options after it.
func isNumericPort(s string) bool {
	rest := strings.TrimLeft(s, "0123456789")
	return rest != s && (rest == "" || rest[0] == ',' || rest[0] == ';')
}

// hasCertainHost reports whether the rest of a URL begins with a host, and goes on after it or has a port. An email
// address at the end of a query does not.
func hasCertainHost(rest string) bool {
	host, _, hasPath := strings.Cut(rest, "/")
	return hasPath || strings.Contains(host, ":")
}

// maskTokens masks a token that takes the place of a URL's user, and its secret parameters.
func maskTokens(url string) string {
	const minTokenLength = 20
	m := urlPattern().FindStringSubmatch(url)
	scheme, authority, rest := m[1], m[2], m[3]
	user, host, hasUser := strings.CutLast(authority, "@")
	if hasUser && len(user) >= minTokenLength && !strings.Contains(user, ":") {
		authority = Hidden + "@" + host
	}
	return scheme + authority + urlParam().ReplaceAllStringFunc(rest, maskParam)
}

func maskParam(s string) string {
	m := urlParam().FindStringSubmatch(s)
	if m[3] == "" || !IsSensitive(m[2]) && !secretParams[strings.ToLower(m[2])] {
		return s
	}
	return m[1] + m[2] + "=" + Hidden
}

// secretParams lists parameters that are secret in URLs, although their names are harmless elsewhere.
var secretParams = map[string]bool{
	"sig": true, "signature": true, "x-amz-signature": true, "x-goog-signature": true, "key": true, "auth": true,
	"authkey": true, "code": true, "hmac": true,
}
