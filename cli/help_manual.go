package cli

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const commandReference = "docs/reference/cli.md"

// manualPages lists the commands that each page describes. Other commands have the page of their parent.
var manualPages = map[string][]string{
	"docs/migrating/migrate.md":             {"import"},
	"docs/migrating/migrate-aurora.md":      {"import aurora"},
	"docs/migrating/migrate-marathon.md":    {"import marathon"},
	"docs/migrating/migrate-singularity.md": {"import singularity"},

	"docs/operators/access.md":                         {"token", "audit"},
	"docs/operators/history.md":                        {"history"},
	"docs/operators/incidents.md#a-job-is-quarantined": {"quarantine"},
	"docs/operators/incidents.md#hold-work":            {"hold"},
	"docs/operators/install.md#check-an-installation":  {"doctor"},
	"docs/operators/maintenance.md":                    {"agent"},
	"docs/operators/operations.md":                     {"scheduler", "state", "profile"},
	"docs/operators/teams.md":                          {"quota", "user"},

	"docs/reference/events.md":    {"event"},
	"docs/reference/job-files.md": {"validate", "schema"},

	"docs/users/deploys.md": {"plan", "deploy", "deploy-group", "rollback", "promote", "pulse", "cancel", "bounce"},

	"docs/users/batch.md":         {"run", "rerun"},
	"docs/users/contexts.md":      {"login", "logout", "context"},
	"docs/users/first-job.md":     {"init"},
	"docs/users/sources.md":       {"redeploy"},
	"docs/users/identity.md":      {"identity"},
	"docs/users/images.md":        {"image"},
	"docs/users/logs.md":          {"logs"},
	"docs/users/notifications.md": {"notification"},
	"docs/users/outputs.md":       {"output"},
	"docs/users/repositories.md":  {"repository"},
	"docs/users/routing.md":       {"endpoint"},
	"docs/users/secrets.md":       {"secret"},
	"docs/users/templates.md":     {"render"},
	"docs/users/volumes.md":       {"volume"},
	"docs/users/webhooks.md":      {"webhook"},
	"docs/users/workflows.md":     {"workflow", "pool"},
}

var pagesByCommand = sync.OnceValue(func() map[string]string {
	pages := map[string]string{}
	for page, commands := range manualPages {
		for _, command := range commands {
			pages[command] = page
		}
	}
	return pages
})

// addManualPages ends the description of a command, and of those below it, with its page of the manual.
func addManualPages(c *cobra.Command) {
	c.Long = cmp.Or(strings.TrimSpace(c.Long), c.Short+".") + "\n\nManual: " + manualPage(c)
	for _, sub := range c.Commands() {
		addManualPages(sub)
	}
}

// manualPage returns a command's guide or, if it has none, its section of the reference.
func manualPage(command *cobra.Command) string {
	for c := command; c.HasParent(); c = c.Parent() {
		path := strings.TrimPrefix(c.CommandPath(), "perigee ")
		if page, ok := pagesByCommand()[path]; ok {
			return page
		}
		if c.Hidden {
			return commandReference
		}
	}
	if !command.HasParent() {
		return commandReference
	}
	return commandReference + "#" + strings.ReplaceAll(command.CommandPath(), " ", "-")
}

// manualMention matches the path of a page, unless it is the end of a longer path or of a URL.
var manualMention = lazyregexp.New(`(?:^|[\s(])docs/[\w/-]+\.md\b`)

// LinkManual puts a prefix, such as the URL of a scheduler, in place of the "docs/" of each page of the manual that a
// text mentions.
func LinkManual(text, prefix string) string {
	return manualMention().ReplaceAllStringFunc(text, func(mention string) string {
		before, page, _ := strings.Cut(mention, "docs/")
		if !slices.Contains(docs.Pages(), page) {
			return mention // one of the user's files
		}
		return before + prefix + page
	})
}

// linkManual turns the pages that a text mentions into URLs of the scheduler in use, which serves its own manual.
func (o *output) linkManual(text string) string {
	if o.apiURL == nil {
		return text
	}
	address := o.apiURL()
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return text
	}
	base := url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")} // without credentials
	return LinkManual(text, base.String()+"/docs/")
}
