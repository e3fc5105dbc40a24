package config

import (
	"net/mail"
	"net/url"
)

// Notify configures messages to people.
type Notify struct {
	SMTP SMTP `yaml:"smtp"`
}

// SMTP configures the mail server for notifications.
type SMTP struct {
	URL      string `yaml:"url" unset:"none, no email is sent" help:"Mail server for notifications: smtp://mail.example.com:587, which requires STARTTLS if notify.smtp.user is set, or smtps://mail.example.com:465. See docs/users/notifications.md."`
	From     string `yaml:"from" unset:"none" help:"Sender of the messages, such as Perigee <perigee@example.com>. Required with notify.smtp.url."`
	User     string `yaml:"user" unset:"none, the server needs no login" help:"User at the mail server."`
	Password string `yaml:"password" secret:"true" unset:"none" help:"Password of that user. Set it in the file or the environment: other users of the machine can see flags."`
	CA       string `yaml:"ca" unset:"the system's" help:"CA certificates that signed the mail server's, a PEM file."`

	Mechanism string `yaml:"mechanism" default:"auto" help:"SASL mechanism. auto takes the first of these that the server offers: plain, login, scram-sha-256-plus, scram-sha-256, scram-sha-1-plus, scram-sha-1, cram-md5, ntlm. OAuth uses xoauth2."`
	OAuth     OAuth  `yaml:"oauth"`
}

// Server parses URL. It returns nil if there is none.
func (s SMTP) Server() *url.URL {
	u, err := url.Parse(s.URL)
	if s.URL == "" || err != nil || u.Scheme != "smtp" && u.Scheme != "smtps" || u.Hostname() == "" || u.User != nil ||
		len(u.Path) > 1 || u.RawQuery != "" {
		return nil
	}
	return u
}

func (c *checker) checkSMTP(s SMTP) {
	// it may contain a password, so do not show it.
	c.require(s.URL == "" || s.Server() != nil, "notify.smtp.url", "is not a mail server: "+
		"write it as smtp://mail.example.com:587 or smtps://mail.example.com:465, without user and password")
	_, err := mail.ParseAddress(s.From)
	c.require(s.URL == "" && s.From == "" || err == nil, "notify.smtp.from",
		"%q is not a sender: write it as perigee@example.com, or Perigee <perigee@example.com>", s.From)
	c.checkOAuth("notify.smtp.oauth", s.OAuth)
	if s.OAuth.Enabled() || s.Mechanism == "xoauth2" {
		c.checkEnum("notify.smtp.mechanism", s.Mechanism, "auto", "xoauth2")
		c.require(s.OAuth.Enabled(), "notify.smtp.oauth.token_url", "is required with the mechanism xoauth2")
		c.require(s.User != "", "notify.smtp.user", "is required for OAuth: set it to the address of the mailbox")
		c.require(s.Password == "", "notify.smtp.password", "is not used with OAuth: remove it")
		return
	}
	c.checkEnum("notify.smtp.mechanism", s.Mechanism, "auto", "plain", "login", "scram-sha-256-plus", "scram-sha-256",
		"scram-sha-1-plus", "scram-sha-1", "cram-md5", "ntlm", "xoauth2")
	c.require((s.User == "") == (s.Password == ""), "notify.smtp.password", "and notify.smtp.user need each other")
}
