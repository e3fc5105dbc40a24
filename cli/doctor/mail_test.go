package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/doctor"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/smtptest"
	"github.com/perigee-sched/perigee/internal/testport"
)

func TestMail(t *testing.T) {
	t.Parallel()
	server := smtptest.Start(t, nil)
	for name, test := range map[string]struct {
		change        func(*config.SMTP)
		status        doctor.Status
		says, advises string
	}{
		"good":        {func(*config.SMTP) {}, doctor.OK, "accepts mail from here", ""},
		"unreachable": {func(c *config.SMTP) { c.URL = "smtp://" + testport.Closed(t) }, doctor.Warning, "connection refused", "correct notify.smtp.url"},
		"no file":     {func(c *config.SMTP) { c.CA = "/nowhere.pem" }, doctor.Failed, "no such file", "correct notify.smtp.ca"},
	} {
		t.Run(name, func(t *testing.T) {
			c, _, err := config.LoadServer("", []string{"PERIGEE_ACCESS_MODE=open", "PERIGEE_NOTIFY_SMTP_URL=smtp://" + server.Address, "PERIGEE_NOTIFY_SMTP_FROM=perigee@example.com"}, nil)
			require.NoError(t, err)
			test.change(&c.Notify.SMTP)
			found := doctor.CheckMail(t.Context(), c)
			require.Len(t, found, 1)
			require.Equal(t, test.status, found[0].Status, found)
			require.Contains(t, found[0].Message, test.says)
			require.Contains(t, found[0].Advice, test.advises)
		})
	}
	require.Empty(t, server.Letters())
}
