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
	if value == Hidden {
		return IsSensitive(name) || isCredentialHeader(name)
	}
	hasMaskedPassword := strings.Contains(value, ":"+Hidden) && maskedPassword().MatchString(value)
	return hasMaskedPassword || strings.Contains(value, "="+Hidden)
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
	return maskKnownSecrets(maskAssignments(MaskURL(s), 4))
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
