package mail

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/internal/retry"
)

// stage is the part of an SMTP session that a reply belongs to.
type stage int

const (
	anyStage      stage = iota
	stageSession        // greeting, EHLO and STARTTLS
	stagePassword       // AUTH with a password
	stageToken          // AUTH XOAUTH2
	stageSender         // MAIL
	stageMessage        // RCPT and DATA
)

const (
	adviceOAuth     = "the server accepts no passwords: configure notify.smtp.oauth (see docs/users/notifications.md)"
	adviceMechanism = "set notify.smtp.mechanism to a mechanism that the server accepts"
	adviceTLS       = "a login requires TLS: enable STARTTLS at the mail server, use smtps:// in notify.smtp.url, " +
		"or unset notify.smtp.user if the server needs no login"
)

// response is a kind of SMTP error reply.
type response struct {
	stage    stage
	prefix   string // of the reply, which begins with its code
	contains string // in lower case
	class    retry.Class
	// fallback means that the mechanism was rejected, not the password, so another one risks no lockout.
	fallback bool
	advice   string
}

// responses classifies error replies. The first match applies. Only a Final message is dropped: a Denied one is
// retried, because the operator may correct the configuration.
var responses = []response{
	// Exchange Online, as quoted in captaindns.com, "End of Basic Auth SMTP on Microsoft Exchange Online".
	{prefix: "550 5.7.30 ", contains: "basic authentication", class: retry.Denied, advice: adviceOAuth},
	// Exchange Online, as reported by its users.
	{prefix: "535", contains: "basic authentication is disabled", class: retry.Denied, advice: adviceOAuth},
	// Exchange Online, as quoted in docs.bookyourpto.com, "SMTP troubleshoot".
	{prefix: "535", contains: "smtpclientauthentication is disabled", class: retry.Denied,
		advice: "enable Authenticated SMTP for the mailbox in Microsoft 365, which OAuth needs too"},
	{stage: stagePassword, prefix: "535 5.7.139", class: retry.Denied,
		advice: "check notify.smtp.password; if the tenant's policy blocks passwords, configure notify.smtp.oauth"},
	// Gmail's daily sending limit, as reported by its users.
	{prefix: "550 5.4.5", class: retry.Transient},
	// RFC 4954, sections 4 and 6.
	{stage: stagePassword, prefix: "504", class: retry.Denied, fallback: true, advice: adviceMechanism},
	{stage: stagePassword, prefix: "534", class: retry.Denied, fallback: true,
		advice: "the server requires a stronger login: configure notify.smtp.oauth, or use an app password"},
	{stage: stagePassword, prefix: "5", class: retry.Denied,
		advice: "correct notify.smtp.user and notify.smtp.password"},
	{stage: stageToken, prefix: "5", class: retry.Expired,
		advice: "check notify.smtp.user, and that the OAuth client may send from this mailbox: Microsoft 365 needs " +
			"SMTP.SendAsApp and FullAccess to the mailbox, and Google the scope https://mail.google.com/"},
	{prefix: "530", class: retry.Denied, advice: "the server requires a login: set notify.smtp.user"},
	// RFC 5321, section 4.2.1: 5yz is permanent, and 4yz transient.
	{stage: stageMessage, prefix: "5", class: retry.Final},
	{stage: stageSender, prefix: "5", class: retry.Denied,
		advice: "correct notify.smtp.from, or allow this sender at the mail server"},
	{prefix: "5", class: retry.Denied},
	{prefix: "4", class: retry.Transient},
}

// classify returns the row for a reply. Code 0, for no reply, is transient.
func classify(at stage, code int, text string) response {
	reply := fmt.Sprintf("%d %s", code, strings.ToLower(text))
	for _, r := range responses {
		matches := strings.HasPrefix(reply, r.prefix) && strings.Contains(reply, r.contains)
		if matches && (r.stage == anyStage || r.stage == at) {
			return r
		}
	}
	return response{class: retry.Transient}
}
