package outputs

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Credentials authenticate requests to the store.
type Credentials struct {
	Key, Secret, Token string            // for S3
	Headers            map[string]string // for an HTTP server
	Source             string            // where they came from, for operators
	Expires            time.Time         // zero if unknown or never
}

// Provider returns the current credentials. It is safe for concurrent use.
type Provider func() (Credentials, error)

// Static returns a Provider of fixed credentials.
func Static(c Credentials) Provider { return func() (Credentials, error) { return c, nil } }

// Format hides the credentials from logs, whatever the format.
func (c Credentials) Format(f fmt.State, _ rune) { fmt.Fprint(f, secret.Hidden) }

// inlineComment matches a comment after a value or a profile. As in the AWS SDK, it needs white space before it.
var inlineComment = lazyregexp.New(`\s[#;].*`)

// ReadKeys reads credentials for S3 from a file in the format of ~/.aws/credentials: those of the profile default,
// or of the first one. Errors do not quote the file.
func ReadKeys(path string) (Credentials, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Credentials{}, err
	}
	c := Credentials{Source: "the file " + path}
	fields := map[string]*string{
		"aws_access_key_id": &c.Key, "aws_secret_access_key": &c.Secret, "aws_session_token": &c.Token,
	}
	wanted := true
	for lines := bufio.NewScanner(bytes.NewReader(strict.ToUTF8OrRaw(text))); lines.Scan(); {
		line := strings.TrimSpace(inlineComment().ReplaceAllString(lines.Text(), ""))
		if strings.HasPrefix(line, "[") {
			wanted = c.Key == "" || line == "[default]"
			if wanted {
				c.Key, c.Secret, c.Token = "", "", ""
			}
			continue
		}
		name, value, _ := strings.Cut(line, "=")
		if field := fields[strings.ToLower(strings.TrimSpace(name))]; field != nil && wanted {
			*field = strings.TrimSpace(value)
		}
	}
	if c.Key == "" || c.Secret == "" {
		return Credentials{}, fmt.Errorf("%s needs lines like those in ~/.aws/credentials: "+
			"aws_access_key_id = …, and aws_secret_access_key = …", path)
	}
	return c, nil
}

// ReadHeaders reads the headers that requests to an HTTP server have: one in each line, as in
// Authorization: Bearer …. Errors do not quote the file.
func ReadHeaders(path string) (Credentials, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Credentials{}, err
	}
	c := Credentials{Source: "the file " + path, Headers: map[string]string{}}
	for n, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || name == "" || strings.ContainsAny(name, " \t") {
			return Credentials{}, fmt.Errorf("%s: line %d is not a header such as Authorization: Bearer …", path, n+1)
		}
		c.Headers[name] = strings.TrimSpace(value)
	}
	return c, nil
}
