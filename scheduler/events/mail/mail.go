// Package mail sends email through the operator's SMTP server.
//
// It owns the connection, the login and the message format. Rejections are reported per recipient: the caller decides
// what to retry.
package mail

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/oauth"
	"github.com/perigee-sched/perigee/internal/retry"
)

// timeout limits connecting and logging in, and then sending a message.
const timeout = 30 * time.Second

// Server is a mail server that relays messages to any recipient.
type Server struct {
	URL            *url.URL // smtp://host:587 or smtps://host:465; the port may be absent
	User, Password string   // "" if the server needs no login
	From           string   // sender, as shop@example.com or Shop <shop@example.com>
	CA             *x509.CertPool
	// Mechanism is the SASL mechanism for the password; "" and auto choose among those of the server.
	Mechanism string
	// Tokens replaces the password with XOAUTH2, unless it is nil.
	Tokens *oauth.Source
	// Dial connects to the server, unless its URL begins with smtps; nil uses a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Message is an email to one or more recipients.
type Message struct {
	ID            string // stable across retries
	To            []string
	Subject, Text string
}

// Receipt is the server's response to a message that it accepted for at least one recipient.
type Receipt struct {
	Response string
	Rejected []Rejection
}

// Rejection describes why the server did not accept a message, for one recipient or for all.
type Rejection struct {
	To       string // "" for all recipients
	Code     int    // SMTP reply code; 0 if there was no response
	Response string
	// Final means that resending the message is useless. A server that rejects the login or the sender may accept the
	// message once the operator has corrected the configuration.
	Final bool
	// Advice says what the operator can do, if that is known.
	Advice string

	response response
}

// Error implements error.
func (r Rejection) Error() string {
	text := r.Response
	if r.Code != 0 {
		text = fmt.Sprintf("responded %d: %q", r.Code, r.Response)
	}
	if r.To != "" {
		text = r.To + ": " + text
	}
	if r.Advice != "" {
		text += "; " + r.Advice
	}
	return text
}

// Send sends a message. If the server accepts no recipient, the error is a Rejection.
func (s *Server) Send(ctx context.Context, msg Message) (*Receipt, error) {
	message, err := s.compose(msg)
	if err != nil {
		return nil, Rejection{Response: err.Error(), Final: true}
	}
	var receipt *Receipt
	err = s.withClient(ctx, func(c *smtp.Client) error {
		receipt, err = transact(c, message, msg.To)
		return err
	})
	if err != nil {
		return nil, rejectionOf(stageSession, err)
	}
	return receipt, nil
}

// Check connects, logs in and names the sender. It sends no message.
func (s *Server) Check(ctx context.Context) error {
	m := mail.NewMsg()
	if err := m.From(s.From); err != nil {
		return rejectionOf(stageSender, err)
	}
	if err := s.withClient(ctx, func(c *smtp.Client) error { return begin(c, m) }); err != nil {
		return rejectionOf(stageSession, err)
	}
	return nil
}

// begin starts a mail transaction.
func begin(c *smtp.Client, message *mail.Msg) error {
	sender, err := message.GetSender(false)
	if err != nil {
		return err
	}
	if err := c.Mail(sender); err != nil {
		return rejectionOf(stageSender, err)
	}
	return nil
}

// transact sends a message to those recipients that the server accepts.
func transact(c *smtp.Client, message *mail.Msg, to []string) (*Receipt, error) {
	if err := begin(c, message); err != nil {
		return nil, err
	}
	r := &Receipt{}
	for _, address := range to {
		if err := c.Rcpt("<" + address + ">"); err != nil {
			r.Rejected = append(r.Rejected, messageRejection(address, err))
		}
	}
	if len(r.Rejected) == len(to) {
		return nil, mergeRejections(r.Rejected)
	}
	w, err := c.Data()
	if err != nil {
		return nil, messageRejection("", err)
	}
	if _, err := message.WriteTo(w); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, messageRejection("", err)
	}
	if data, ok := w.(*smtp.DataCloser); ok {
		r.Response = plain.OneLine(data.ServerResponse(), maxResponse)
	}
	return r, nil
}

// mergeRejections combines the rejections of all recipients. The result is final if all of them are.
func mergeRejections(all []Rejection) Rejection {
	merged := all[0]
	for _, r := range all[1:] {
		if merged.Final && !r.Final {
			merged = r
		}
	}
	if len(all) > 1 {
		merged.To = english.PartialList([]string{merged.To}, len(all))
	}
	return merged
}

func (s *Server) compose(msg Message) (*mail.Msg, error) {
	m := mail.NewMsg()
	if err := errors.Join(m.From(s.From), m.To(msg.To...)); err != nil {
		return nil, err
	}
	_, domain, _ := strings.Cut(m.GetFrom()[0].Address, "@")
	m.SetMessageIDWithValue(msg.ID + "@" + domain)
	m.SetDate()
	m.SetUserAgent("Perigee")
	m.Subject(msg.Subject)
	m.SetGenHeader("Auto-Submitted", "auto-generated") // suppresses out-of-office replies
	m.SetBodyString(mail.TypeTextPlain, msg.Text)
	return m, nil
}

// withClient calls fn with an authenticated connection. A failed login ends its connection, so the retry with a new
// token or the next mechanism reconnects.
func (s *Server) withClient(ctx context.Context, fn func(*smtp.Client) error) error {
	for attempt := 0; ; attempt++ {
		reconnect, err := s.session(ctx, attempt, fn)
		if r := (Rejection{}); errors.As(err, &r) && r.response.class == retry.Expired {
			s.Tokens.Invalidate()
			reconnect = attempt == 0
		}
		if !reconnect {
			return err
		}
	}
}

func (s *Server) session(ctx context.Context, attempt int, fn func(*smtp.Client) error) (fallback bool, err error) {
	c, err := mail.NewClient(s.URL.Hostname(), s.options()...)
	if err != nil {
		return false, err
	}
	server, err := c.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return false, err
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if fallback, err := s.login(ctx, server, attempt); err != nil {
		return fallback, err
	}
	if err := server.UpdateDeadline(timeout); err != nil {
		return false, err
	}
	if err := fn(server); err != nil {
		return false, err
	}
	_ = server.Quit() // the message is accepted already
	return false, nil
}

func (s *Server) options() []mail.Option {
	config := &tls.Config{ServerName: s.URL.Hostname(), RootCAs: s.CA, MinVersion: tls.VersionTLS12}
	port, policy := 587, mail.TLSMandatory
	options := []mail.Option{mail.WithTimeout(timeout), mail.WithTLSConfig(config)}
	switch {
	case s.URL.Scheme == "smtps":
		port = 465
		options = append(options, mail.WithSSL())
	case s.User == "":
		// Relays without a login often have no certificate, or a self-signed one. Since plain text is accepted too, an
		// unverified certificate is no worse.
		port, policy = 25, mail.TLSOpportunistic
		config.InsecureSkipVerify = !s.VerifiesCertificate()
	}
	if p, err := strconv.Atoi(s.URL.Port()); err == nil {
		port = p
	}
	if s.Dial != nil {
		options = append(options, mail.WithDialContextFunc(s.Dial))
	}
	return append(options, mail.WithTLSPolicy(policy), mail.WithPort(port))
}

// maxResponse is the number of bytes shown of the server's response.
const maxResponse = 400

// rejectionOf converts an error to a Rejection.
func rejectionOf(at stage, err error) Rejection {
	var (
		known    Rejection
		response *textproto.Error
	)
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &response):
		r := classify(at, response.Code, response.Msg)
		return Rejection{
			Code: response.Code, Response: plain.OneLine(response.Msg, maxResponse),
			Final: r.class == retry.Final, Advice: r.advice, response: r,
		}
	case strings.Contains(err.Error(), "does not support STARTTLS"): // go-mail has no sentinel for this
		return Rejection{Response: "the server does not support STARTTLS", Advice: adviceTLS}
	}
	return Rejection{Response: plain.OneLine(err.Error(), maxResponse)}
}

// messageRejection converts the server's error for a message, or for one of its recipients, to a Rejection.
func messageRejection(to string, err error) Rejection {
	r := rejectionOf(stageMessage, err)
	r.To = to
	return r
}

// VerifiesCertificate reports whether an invalid certificate of the server is rejected.
func (s *Server) VerifiesCertificate() bool {
	return s.URL.Scheme == "smtps" || s.User != "" || s.CA != nil
}
