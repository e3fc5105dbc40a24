// Package exposure decides whether a configuration leaves tokens or the journal open to the network, and what follows
// from that. The scheduler's first start, its API, the commands that create a journal, attention and the doctor all use
// its results.
//
// Whatever is exposed needs a choice by the operator: protect it, or allow it. Until then, a new cluster does not
// start, and an existing one needs attention.
package exposure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Exposure is something that others on the network can reach, although the operator has not allowed it.
type Exposure struct {
	Reason      api.AttentionReason
	Problem     string
	Consequence string // for a cluster that runs nevertheless
	Choices     []Choice
}

// Choice is one way to end an exposure.
type Choice struct {
	Purpose string
	Section string // of the scheduler's configuration
	Line    string // to add to that section
}

// Find returns the exposures of a cluster, which is nil before its first start.
func Find(c *config.Server, cluster *record.Cluster) []Exposure {
	return slices.Concat(OfAPI(c, cluster), OfJournal(c))
}

// isPlainBeyondLoopback reports whether other machines could send tokens over plain HTTP without permission.
func isPlainBeyondLoopback(c *config.Server) bool {
	isPlain := c.Access.RequiresToken() && c.API.TLS.Cert == ""
	return isPlain && !c.API.IsLoopback() && c.API.PlainHTTP != config.PlainHTTPAllow
}

// RestrictsAPI reports whether the API takes credentials only on loopback.
func RestrictsAPI(c *config.Server, cluster *record.Cluster) bool {
	return isPlainBeyondLoopback(c) && !cluster.GetCreatedOpen()
}

// OfAPI returns the exposure of tokens, if there is one.
func OfAPI(c *config.Server, cluster *record.Cluster) []Exposure {
	if !isPlainBeyondLoopback(c) {
		return nil
	}
	e := Exposure{
		Reason:  api.AttentionPlainHTTP,
		Problem: fmt.Sprintf("other machines reach api.listen %s over plain HTTP", c.API.Listen),
		Choices: PlainHTTPChoices(),
	}
	if cluster.GetCreatedOpen() {
		// A package's upgrade can add PlainHTTPFirstJob to the configuration, so it is not the operator's choice.
		e.Consequence = "Anyone on the network path can read tokens and secrets."
		return []Exposure{e}
	}
	if c.API.PlainHTTP == config.PlainHTTPFirstJob {
		return nil
	}
	e.Consequence = "Other machines cannot use tokens, and their tasks get no secrets."
	return []Exposure{e}
}

// PlainHTTPChoices returns the ways to let other machines use tokens.
func PlainHTTPChoices() []Choice {
	return []Choice{
		{"to serve HTTPS", "api", "tls: {cert: /etc/perigee/cert.pem, key: /etc/perigee/key.pem}"},
		{"if a proxy or the network encrypts the traffic", "api", "plain_http: " + config.PlainHTTPAllow},
	}
}

// OfJournal returns the exposure of the journal, if there is one.
func OfJournal(c *config.Server) []Exposure {
	servers, _, _ := c.Journal.ZooKeeper()
	isRemote := func(server string) bool { return !config.IsLoopback(server) }
	if c.Journal.Credentials != "" || c.Journal.AllowOpen || !slices.ContainsFunc(servers, isRemote) {
		return nil
	}
	return []Exposure{{
		Reason:      api.AttentionJournalOpen,
		Problem:     "the journal in ZooKeeper has no credentials",
		Consequence: JournalConsequence,
		Choices: []Choice{
			{"to protect it with a password of your choice", "journal", "credentials: perigee:PASSWORD"},
			{"if only trusted machines reach ZooKeeper", "journal", "allow_open: true"},
		},
	}}
}

// JournalConsequence is the effect of an open journal.
const JournalConsequence = "Anyone who reaches ZooKeeper has full control of the cluster."

// Advice returns choices in one line.
func Advice(choices []Choice) string {
	var parts []string
	for _, c := range choices {
		parts = append(parts, fmt.Sprintf("`%s: {%s}` %s", c.Section, c.Line, c.Purpose))
	}
	return "add to the scheduler's configuration " + strings.Join(parts, ", or ")
}

// Refusal returns the error for a new cluster, with the lines to add, or nil if there are no exposures.
func Refusal(all []Exposure) error {
	if len(all) == 0 {
		return nil
	}
	var b strings.Builder
	for _, e := range all {
		fmt.Fprintf(&b, "\n\nProblem: %s. Add one of these to the scheduler's configuration:", e.Problem)
		for _, c := range e.Choices {
			fmt.Fprintf(&b, "\n\n  # %s\n  %s:\n    %s", c.Purpose, c.Section, c.Line)
		}
	}
	return fmt.Errorf("a new cluster is not created while it would be open to the network%s", b.String())
}

// Attention returns e as the problem of a running cluster.
func (e Exposure) Attention() api.Attention {
	return api.Attention{Reason: e.Reason, Message: e.Problem + ": " + Advice(e.Choices), Diagnosis: api.Diagnosis{
		Cause:       asSentence(e.Problem),
		Consequence: e.Consequence,
		NextStep:    asSentence(Advice(e.Choices)),
		Command:     "perigee doctor",
	}}
}

func asSentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }
