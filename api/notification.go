package api

import (
	"net/mail"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// Formats of messages to people. A webhook with one of these is a notification: it describes several events
// in one message.
const (
	FormatSlack = "slack"
	FormatTeams = "teams"
	FormatEmail = "email"
)

// Topic is a group of events that people subscribe to by name.
type Topic struct {
	Name  string
	Means string   // when messages are sent
	Types []string // types of events, without EventPrefix
	Usual bool     // subscribed to by default
}

// Topics returns all topics.
func Topics() []Topic {
	return []Topic{
		{Name: "failed-deploys", Usual: true, Means: "A deploy failed, was rolled back, or is paused.",
			Types: []string{"deploy.failed", "deploy.rolled_back", "deploy.paused"}},
		{Name: "failing-services", Usual: true, Means: "A service keeps failing, or has recovered.",
			Types: []string{"job.failing", "job.recovered"}},
		{Name: "failing-repositories", Usual: true,
			Means: "A commit of a Git repository cannot be deployed, or the repository has recovered.",
			Types: []string{"repository.failed", "repository.recovered"}},
		{Name: "late-crons", Usual: true, Means: "A cron has not succeeded in time (schedule.succeed_within).",
			Types: []string{"run.late"}},
		{Name: "failed-runs", Usual: true, Means: "A run failed and has no retries left.",
			Types: []string{"run.failed"}},
		{Name: "quarantines", Means: "A job, deploy group or repository was quarantined, or released.",
			Types: []string{"job.quarantined", "job.released", "deploy_group.quarantined", "deploy_group.released",
				"repository.quarantined", "repository.released"}},
		{Name: "volumes", Means: "A persistent volume is lost, stuck, abandoned or removed, or was found again.",
			Types: []string{"volume.lost", "volume.stuck", "volume.abandoned", "volume.removed", "volume.found"}},
		{Name: "attention", Means: "Anything needs attention, or no longer does.",
			Types: []string{"attention.raised", "attention.resolved", "repository.failed", "repository.recovered",
				"job.quarantined", "job.released", "deploy_group.quarantined", "deploy_group.released",
				"repository.quarantined", "repository.released"}},
		{Name: "runs", Means: "A run ended, with any result.",
			Types: []string{"run.succeeded", "run.failed", "run.cancelled", "run.skipped", "run.missed"}},
	}
}

const mailScheme = "mailto:"

// MaxRecipients is the maximum number of recipients of a notification.
const MaxRecipients = 20

// Recipients returns the addresses in a URL such as mailto:a@example.com,b@example.com.
func Recipients(url string) []string {
	return strict.Split(strings.TrimPrefix(url, mailScheme))
}

// NotificationURL normalizes a notification URL that a user typed: it adds mailto: to bare email addresses.
func NotificationURL(text string) string {
	if text = strings.TrimSpace(text); strings.Contains(text, "@") && !strings.Contains(text, ":") {
		return mailScheme + text
	}
	return text
}

// FormatFor returns the format that a URL suggests, "" if it suggests none.
func FormatFor(text string) string {
	if strings.HasPrefix(text, mailScheme) {
		return FormatEmail
	}
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	inDomain := func(domains ...string) bool {
		return slices.ContainsFunc(domains, func(d string) bool {
			return strings.HasSuffix("."+strings.ToLower(u.Hostname()), "."+d)
		})
	}
	switch {
	case inDomain("slack.com", "slack-gov.com"):
		return FormatSlack
	case inDomain("logic.azure.com", "api.powerplatform.com", "webhook.office.com"):
		return FormatTeams
	}
	return ""
}

// ShownURL returns a webhook's URL for display. It masks the path for chat formats, because anyone with a chat
// service's URL can post there.
func ShownURL(format, text string) string {
	if format != FormatSlack && format != FormatTeams {
		return text
	}
	u, err := url.Parse(text)
	if err != nil {
		return "***"
	}
	return u.Scheme + "://" + u.Host + "/***"
}

// checkTarget requires a URL that matches the format.
func (p *problems) checkTarget(r *WebhookRequest) {
	p.checkEnum("format", r.Format, FormatSlack, FormatTeams, FormatEmail)
	switch {
	case r.Format == FormatEmail:
		p.checkRecipients(r.URL)
	case strings.HasPrefix(r.URL, mailScheme):
		p.add("format", r.Format, "must be %s for %s", FormatEmail, strict.Shorten(r.URL))
	default:
		p.checkWebhookURL(r.URL)
	}
}

func (p *problems) checkRecipients(text string) {
	const hint = "write it as mailto:shop@example.com,oncall@example.com"
	if !p.checkRequired("url", text, MaxWebhookURL) {
		return
	}
	all := Recipients(text)
	switch {
	case !strings.HasPrefix(text, mailScheme) || len(all) == 0:
		p.add("url", text, "has no email address: %s", hint)
	case len(all) > MaxRecipients:
		p.add("url", len(all), "has %d recipients: at most %d are allowed, so use a mailing list",
			len(all), MaxRecipients)
	}
	for i, address := range all {
		switch a, err := mail.ParseAddress(address); {
		case err != nil || a.Address != address || strings.ContainsAny(address, "?%\" "):
			p.add("url", text, "%q is not an email address: %s", strict.Shorten(address), hint)
		case slices.Contains(all[:i], address):
			p.add("url", text, "has %s twice", address)
		}
	}
}
