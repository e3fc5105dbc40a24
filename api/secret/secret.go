// Package secret masks secrets in text, URLs and JSON. All output for people or other programs uses it: plans, events
// and webhooks, failure reasons, web pages, and the scheduler's logs.
//
// It relies on names and known formats, so it cannot find every secret. It errs on the side of masking, and always
// keeps the name, so that a change is visible.
package secret

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Hidden is the mask that replaces a secret.
const Hidden = "***"

// Marker ends a masked text in a spec, to tell it from a text whose author wrote ***.
const Marker = " # masked by Perigee"

// MaskValue masks a named string, such as an environment variable. It returns Hidden if the name suggests a secret, and
// otherwise masks the secrets inside the string.
func MaskValue(name, value string) string {
	if value == "" {
		return ""
	}
	if IsSensitive(name) || isCredentialHeader(name) {
		return Hidden
	}
	return MaskText(value)
}

var isCredentialHeader = wordSet("Authorization authorization Proxy-Authorization Cookie cookie")

// IsMasked reports whether a result of MaskValue or MaskURL has Hidden in place of a secret.
func IsMasked(name, value string) bool {
	return value == Hidden && (IsSensitive(name) || isCredentialHeader(name)) ||
		strings.Contains(value, ":"+Hidden+"@") || strings.Contains(value, "="+Hidden)
}

// MaskJSON returns a masked copy of a decoded JSON value. All strings and numbers below a name that suggests a secret
// are masked.
func MaskJSON(name string, value any) any {
	switch v := value.(type) {
	case string:
		return MaskValue(name, v)
	case float64:
		if IsSensitive(name) {
			return Hidden
		}
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = MaskJSON(name, v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			if IsSensitive(name) {
				out[key] = MaskJSON(name, v[key])
			} else {
				out[key] = MaskJSON(key, v[key])
			}
		}
		return out
	}
	return value
}

var (
	// urlPattern matches a URL in a text. Its groups are the scheme, the authority, and the rest.
	urlPattern = lazyregexp.New(`([A-Za-z][A-Za-z0-9+.-]*://)([^\s"'<>/?#]*)((?:[^\s"'<>]*[^\s"'<>.,;:)])?)`)
	// urlParam matches a parameter in a URL's query or fragment.
	urlParam = lazyregexp.New(`([?&#;])([^=&#;\s"'<>]+)=([^&#;\s"'<>]*)`)
	// assignment matches NAME=VALUE, "name": "value", --name=value and --name value.
	assignment = lazyregexp.New(`([A-Za-z][A-Za-z0-9_.-]*)(?:=|["']: ?)("[^"\n]*"|'[^'\n]*'|[^\s"'&;,]+)` +
		`|--?([A-Za-z][A-Za-z0-9-]*) +("[^"\n]*"|'[^'\n]*'|[^\s"'-][^\s"']*)`)
	// knownSecret matches formats that are secret wherever they appear: private keys, JSON web tokens, and tokens with
	// their issuer's prefix.
	knownSecret = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?)(?:-----END [A-Z ]*PRIVATE KEY-----|$)` +
		`|\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]+` +
		`|\b(?:gh[oprsu]_|github_pat_|glpat-|xox[abeoprs]-|sk_live_|rk_live_|hvs\.|pgt_|npm_|pypi-)[A-Za-z0-9_-]{16,}` +
		`|(?i:\b(?:bearer|basic) )[A-Za-z0-9+/=._~-]{16,}`)
)

// assignmentHints and secretHints are substrings that every match of assignment and knownSecret contains. Searching for
// them is much faster than running the expressions.
var (
	assignmentHints = []string{"=", `":`, "':", "--", " -"}
	secretHints     = []string{"PRIVATE KEY", "eyJ", "ghp_", "gho_", "ghr_", "ghs_", "ghu_", "github_pat_", "glpat-",
		"xox", "_live_", "hvs.", "pgt_", "npm_", "pypi-",
		"earer ", "EARER ", "asic ", "ASIC "}
)

func containsAny(s string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(s, part) })
}

// MaskText masks the secrets in a text: passwords and signatures in URLs, values assigned to names that suggest a
// secret, and tokens and keys of known formats.
func MaskText(s string) string {
	if strings.Contains(s, "://") {
		s = urlPattern().ReplaceAllStringFunc(s, MaskURL)
	}
	return maskKnownSecrets(maskAssignments(s, 4))
}

func maskKnownSecrets(s string) string {
	if containsAny(s, secretHints) {
		s = knownSecret().ReplaceAllString(s, Hidden)
	}
	return s
}

// maskAssignments masks the values of assignments to sensitive names, including nested ones such as
// --env=DB_PASSWORD=x. depth limits the nesting, which bounds the time.
func maskAssignments(s string, depth int) string {
	if depth == 0 || !containsAny(s, assignmentHints) {
		return s
	}
	var out strings.Builder
	done := 0
	for _, m := range assignment().FindAllStringSubmatchIndex(s, -1) {
		groups := m[2:6]
		if groups[0] < 0 {
			groups = m[6:10]
		}
		name, from, to := s[groups[0]:groups[1]], groups[2], groups[3]
		out.WriteString(s[done:from])
		if IsSensitive(name) && !isFileError(s[:groups[0]], name, s[groups[1]:]) {
			out.WriteString(Hidden)
		} else {
			out.WriteString(maskAssignments(s[from:to], depth-1))
		}
		done = to
	}
	return out.String() + s[done:]
}

// MaskURL masks a URL's password, and query values that grant access, such as the signature of an object store.
func MaskURL(s string) string {
	m := urlPattern().FindStringSubmatch(s)
	if m == nil || len(m[0]) != len(s) {
		return s
	}
	scheme, authority, rest := m[1], m[2], m[3]
	if user, host, ok := cutLast(authority, "@"); ok {
		authority = maskUserinfo(user) + "@" + host
	} else if user, password, ok := strings.Cut(authority, ":"); ok && !isPort(password) &&
		strings.Contains(rest, "@") {
		// The password has a character that ends the authority, such as / or #.
		_, rest, _ = cutLast(rest, "@")
		authority, rest = user+":"+Hidden+"@", urlParam().ReplaceAllStringFunc(rest, maskParam)
		return scheme + authority + rest
	}
	return scheme + authority + urlParam().ReplaceAllStringFunc(rest, maskParam)
}

// maskUserinfo hides the password, or a token that takes the place of a user.
func maskUserinfo(text string) string {
	user, _, ok := strings.Cut(text, ":")
	switch {
	case ok:
		return user + ":" + Hidden
	case len(text) >= 20:
		return Hidden
	}
	return text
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

func isPort(s string) bool { return strings.Trim(s, "0123456789") == "" }

func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}
