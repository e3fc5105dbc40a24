package smtptest

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// Auth configures the login of a Server.
type Auth struct {
	// Mechanisms are advertised, separated by spaces. Logins succeed only with PLAIN, LOGIN and XOAUTH2.
	Mechanisms string
	// Reject has error replies to AUTH, by mechanism.
	Reject       map[string]error
	IsValidToken func(token string) bool
}

// StartWithAuth starts a server that requires STARTTLS and a login. It also returns the file of its CA.
func StartWithAuth(t *testing.T, auth Auth) (s *Server, caFile string) {
	t.Helper()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	tlstest.NewAuthority(t, dir).Issue(cert, key)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	s = Start(t, &pair)
	s.auth.Store(&auth)
	return s, filepath.Join(dir, "ca.pem")
}

// Reply returns an error reply with exactly this text.
func Reply(code int, text string) error {
	return &smtp.SMTPError{Code: code, EnhancedCode: smtp.NoEnhancedCode, Message: text}
}

// authSession is a session that requires a login.
type authSession struct{ *session }

func (g *authSession) AuthMechanisms() []string {
	return strings.Fields(g.server.auth.Load().Mechanisms)
}

func (g *authSession) Auth(mechanism string) (sasl.Server, error) {
	if err := g.server.auth.Load().Reject[mechanism]; err != nil {
		return nil, err
	}
	switch mechanism {
	case sasl.Plain:
		return sasl.NewPlainServer(func(_, user, password string) error { return g.check(user, password) }), nil
	case sasl.Login:
		return g.login(), nil
	case "XOAUTH2":
		return exchange(g.xoauth2), nil
	}
	return nil, smtp.ErrAuthFailed
}

func (g *authSession) check(user, password string) error {
	g.allowed = user == User && password == Password
	if !g.allowed {
		return smtp.ErrAuthFailed
	}
	return nil
}

type exchange func(response []byte) (challenge []byte, done bool, err error)

func (e exchange) Next(response []byte) ([]byte, bool, error) { return e(response) }

func (g *authSession) login() exchange {
	var user string
	return func(response []byte) ([]byte, bool, error) {
		switch {
		case response == nil:
			return []byte("Username:"), false, nil
		case user == "":
			user = string(response)
			return []byte("Password:"), false, nil
		}
		return nil, true, g.check(user, string(response))
	}
}

// xoauth2 rejects a token as Gmail does: with a challenge, and with 535 after the client's empty response.
func (g *authSession) xoauth2(response []byte) ([]byte, bool, error) {
	token, ok := strings.CutPrefix(string(response), "user="+User+"\x01auth=Bearer ")
	if !ok {
		return nil, true, smtp.ErrAuthFailed
	}
	g.allowed = g.server.auth.Load().IsValidToken(strings.TrimSuffix(token, "\x01\x01"))
	if !g.allowed {
		return []byte(`{"status":"401","schemes":"bearer"}`), false, nil
	}
	return nil, true, nil
}
