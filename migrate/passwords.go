package migrate

import (
	"regexp"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
)

// A job file is committed, so an import looks for more kinds of passwords than package secret masks.
var (
	// passwordName matches names such as DB_PW and REDISCLI_AUTH.
	passwordName = regexp.MustCompile(`(?i)(pw|(^|[_.-])auth|requirepass|masterauth)$`)
	// notAPassword matches the switches and the methods of authentication that such names may also have.
	notAPassword = regexp.MustCompile(`(?i)^(|0|1|true|false|on|off|yes|no|none|null|(en|dis)abled?|required|` +
		`optional|basic|digest|plain|login|password|token|trust|md5|ldap|oauth2?|oidc|saml|jwt|kerberos)$`)
	// passwordPatterns match a password in a text. Their group is the password.
	passwordPatterns = []*regexp.Regexp{
		regexp.MustCompile(`--(?:requirepass|masterauth)[ =]+([^\s;&-][^\s;&]*)`),
		regexp.MustCompile(`\b[A-Z\d_]*(?:PW|_AUTH)=([^\s;&]+)`),
		regexp.MustCompile(`\w:([^\s/]\S*)@(?:tcp|unix)\(`), // a data source name of MySQL
	}
)

// LooksSecret reports whether a variable seems to be a secret, or to contain one.
func LooksSecret(name, value string) bool {
	if isWorkingDirectory := name == "PWD" && strings.HasPrefix(value, "/"); isWorkingDirectory {
		return false
	}
	return secret.MaskValue(name, value) != value || HasPassword(value) ||
		passwordName.MatchString(name) && !notAPassword.MatchString(value)
}

// HasPassword reports whether a text has a password that secret.MaskText misses. A reference to a variable is none.
func HasPassword(text string) bool {
	text = reference.ReplaceAllLiteralString(text, secret.Hidden)
	for _, pattern := range passwordPatterns {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			if value := strings.Trim(match[1], `"'`); value != secret.Hidden && !notAPassword.MatchString(value) {
				return true
			}
		}
	}
	return false
}
