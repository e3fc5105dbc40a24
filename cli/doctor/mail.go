package doctor

import (
	"context"
	"errors"

	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/events/mail"
)

// checkMail connects to the mail server for notifications and logs in. It sends nothing.
func (d *doctor) checkMail(ctx context.Context) []Finding {
	c := d.Config.Notify.SMTP
	server, err := daemon.MailServer(c)
	switch {
	case err != nil:
		return []Finding{failed("correct notify.smtp.ca; the scheduler's user must be able to read it", "%v", err)}
	case server == nil:
		return nil
	}
	if err := server.Check(ctx); err != nil {
		advice := "correct notify.smtp.url, or let this machine through the firewall"
		var r mail.Rejection
		if errors.As(err, &r) && r.Advice != "" {
			advice, r.Advice = r.Advice, ""
			err = r
		} else if r.Code != 0 {
			advice = "see the log of the mail server"
		}
		// Only a warning, since jobs run without email.
		return []Finding{warning(advice, "%s does not accept mail from here: %v", c.URL, err)}
	}
	if !server.VerifiesCertificate() { // usual for a relay, so no warning
		return []Finding{passed("%s accepts mail from here; its certificate is not verified without smtps://, "+
			"notify.smtp.user or notify.smtp.ca", c.URL)}
	}
	return []Finding{passed("%s accepts mail from here", c.URL)}
}
