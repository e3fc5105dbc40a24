package repository

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// login authenticates git at a server. The zero value is for public repositories.
type login struct {
	source         string // where the credentials are, for messages
	user, password string // for HTTP
	key            string // path of a private key, for SSH
}

// newLogin parses the credentials that were read from source: user:password, a token, or a private key, which is
// written to dir.
func newLogin(remote, source string, text []byte, dir string) (login, error) {
	l := login{source: source}
	content := secretText(text)
	switch {
	case content == "":
		return l, errors.New("is empty: it must have a token, user:password, or a private key")
	case strings.Contains(content, "PRIVATE KEY-----"):
		l.key = filepath.Join(dir, "key")
		return l, os.WriteFile(l.key, []byte(content+"\n"), 0o600)
	case strings.ContainsAny(content, "\n\r\x00"):
		return l, errors.New("has several lines, and is not a private key")
	}
	var hasUser bool
	l.user, l.password, hasUser = strings.Cut(content, ":")
	if !hasUser {
		l.user, l.password = tokenUser(remote, content), content
	}
	return l, nil
}

// secretText returns the content of a secret's file without a byte order mark, CRLF line endings and surrounding white
// space.
func secretText(text []byte) string {
	return strings.TrimSpace(strings.ReplaceAll(string(strict.ToUTF8OrRaw(text)), "\r\n", "\n"))
}

// tokenUser returns the user name to send with a bare token. GitHub, GitLab and Gitea accept any name with a personal
// token. Bitbucket Cloud requires one fixed name for API tokens, which start with ATAT, and another for access tokens.
func tokenUser(remote, token string) string {
	u, err := url.Parse(remote)
	switch {
	case err != nil || !strings.EqualFold(u.Hostname(), "bitbucket.org"):
		return "git"
	case strings.HasPrefix(token, "ATAT"):
		return "x-bitbucket-api-token-auth"
	}
	return "x-token-auth"
}

// gitOptions returns options that make git read the user and password from its environment, so that neither appears in
// the process list.
func (l login) gitOptions(remote string) []string {
	if l.password == "" {
		return nil
	}
	const helper = `!f() { test "$1" = get && printf 'username=%s\npassword=%s\n' "$PERIGEE_GIT_USER" "$PERIGEE_GIT_PASSWORD"; }; f`
	u, err := url.Parse(remote)
	if err != nil {
		return nil
	}
	// Other servers do not get the credentials, not even after a redirect.
	return []string{
		"-c", "credential.helper=", "-c", fmt.Sprintf("credential.%s://%s.helper=%s", u.Scheme, u.Host, helper),
	}
}

func (l login) environment() []string {
	if l.password == "" {
		return nil
	}
	return []string{"PERIGEE_GIT_USER=" + l.user, "PERIGEE_GIT_PASSWORD=" + l.password}
}

// redact masks the password in text.
func (l login) redact(text string) string {
	if l.password == "" {
		return text
	}
	return strings.ReplaceAll(text, l.password, "***")
}

// Format hides the login from logs, whatever the format.
func (l login) Format(f fmt.State, _ rune) { fmt.Fprint(f, "login from "+l.source) }
