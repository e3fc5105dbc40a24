package daemon

import (
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/events/mail"
)

// MailServer returns the mail server for notifications, nil if there is none.
func MailServer(c config.SMTP) (*mail.Server, error) {
	if c.URL == "" {
		return nil, nil
	}
	s := &mail.Server{
		URL: c.Server(), From: c.From,
		User: c.User, Password: c.Password, Mechanism: c.Mechanism, Tokens: tokenSource(c.OAuth),
	}
	if c.CA != "" {
		var err error
		s.CA, err = readCertPool("notify.smtp.ca", c.CA)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}
