package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/doctor"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/oauthtest"
	"github.com/perigee-sched/perigee/internal/testsupport/smtptest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestMail(t *testing.T) {
	t.Parallel()
	server := smtptest.Start(t, nil)
	for name, test := range map[string]struct {
		change            func(*config.SMTP)
		status            doctor.Status
		wantText, advises string
	}{
		"good":       {func(*config.SMTP) {}, doctor.OK, "accepts mail from here", ""},
		"unverified": {func(*config.SMTP) {}, doctor.OK, "its certificate is not verified", ""},
		"unreachable": {func(c *config.SMTP) { c.URL = "smtp://" + testport.Closed(t) }, doctor.Warning,
			"connection refused", "correct notify.smtp.url"},
		"no STARTTLS": {func(c *config.SMTP) { c.User, c.Password = smtptest.User, smtptest.Password }, doctor.Warning,
			"does not support STARTTLS", "a login requires TLS"},
		"no file": {func(c *config.SMTP) { c.CA = "/nowhere.pem" }, doctor.Failed, "no such file",
			"correct notify.smtp.ca"},
	} {
		t.Run(name, func(t *testing.T) {
			c, _, err := config.LoadServer("", []string{
				"PERIGEE_ACCESS_MODE=open", "PERIGEE_NOTIFY_SMTP_URL=smtp://" + server.Address,
				"PERIGEE_NOTIFY_SMTP_FROM=perigee@example.com",
			}, nil)
			require.NoError(t, err)
			test.change(&c.Notify.SMTP)
			found := doctor.CheckMail(t.Context(), c)
			require.Len(t, found, 1)
			require.Equal(t, test.status, found[0].Status, found)
			require.Contains(t, found[0].Message, test.wantText)
			require.Contains(t, found[0].Advice, test.advises)
		})
	}
	require.Empty(t, server.Messages())
}

func TestMail_NamesOAuthWhenPasswordsAreDisabled(t *testing.T) {
	t.Parallel()
	disabled := smtptest.Reply(535, "5.7.139 Authentication unsuccessful, basic authentication is disabled.")
	for cause, auth := range map[string]smtptest.Auth{
		"offers only XOAUTH2":              {Mechanisms: "XOAUTH2"},
		"basic authentication is disabled": {Mechanisms: "LOGIN XOAUTH2", Reject: map[string]error{"LOGIN": disabled}},
	} {
		endpoint := oauthtest.Start(t, "client_credentials")
		auth.IsValidToken = endpoint.IsValid
		server, ca := smtptest.StartWithAuth(t, auth)
		check := func(login ...string) doctor.Finding {
			env := []string{"PERIGEE_ACCESS_MODE=open"}
			for _, s := range append(login, "URL=smtp://"+server.Address, "FROM=a@b.test", "USER=perigee", "CA="+ca) {
				env = append(env, "PERIGEE_NOTIFY_SMTP_"+s)
			}
			c, _, err := config.LoadServer("", env, nil)
			require.NoError(t, err)
			return doctor.CheckMail(t.Context(), c)[0]
		}
		found := check("PASSWORD=" + smtptest.Password)
		require.Contains(t, found.Message, cause)
		require.Contains(t, found.Advice, "configure notify.smtp.oauth")

		found = check("OAUTH_TOKEN_URL="+endpoint.Source.TokenURL, "OAUTH_CLIENT_ID=perigee", "OAUTH_SCOPES=send",
			"OAUTH_CLIENT_SECRET_FILE="+endpoint.Source.ClientSecretFile)
		require.Equal(t, doctor.OK, found.Status, found)
	}
}
