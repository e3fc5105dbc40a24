package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/mesos"
)

const (
	frameworkName = "perigee doctor"
	// offersTimeout is how long to wait for offers from agents. Mesos makes offers once a second.
	offersTimeout = 6 * time.Second
)

// checkFramework registers a short-lived framework with Mesos and runs a probe task on each agent. It uses the
// scheduler's role, principal and user, but its own framework ID.
func (d *doctor) checkFramework(ctx context.Context) []Finding {
	if d.driver == nil {
		return nil
	}
	v := mesos.Probe{Name: frameworkName, OfferTimeout: offersTimeout, Timeout: d.Timeout}
	if d.Agents {
		v.Command = d.script()
		v.Download, v.Cache = d.downloadURL()
	}
	var err error
	d.visited, err = d.driver.Probe(ctx, v)
	if err != nil {
		return []Finding{d.registrationFailure(err)}
	}
	findings := []Finding{passed("Mesos accepts role %s%s", d.Config.Mesos.Role, d.principalSuffix())}
	findings = append(findings, d.checkFurtherRoles(ctx)...)
	quotas, err := d.driver.Quotas(ctx, d.leader)
	if err != nil {
		return findings // without permission to list agents, users see such problems once tasks are pending
	}
	for _, q := range quotas {
		if q.Used >= q.Limit {
			findings = append(findings, warning("raise the quota of the role in Mesos",
				"the quota of role %s is used up: no task can get more %s", q.Role, q.Resource))
		}
	}
	return findings
}

// checkFurtherRoles registers a framework for each role of mesos.roles. Mesos would refuse several only as a whole.
func (d *doctor) checkFurtherRoles(ctx context.Context) (findings []Finding) {
	for _, role := range d.Config.Mesos.FurtherRoles() {
		o := d.mesosOptions
		o.Framework.Role, o.Framework.FurtherRoles = role, nil
		if _, err := mesos.New(o).Probe(ctx, mesos.Probe{Name: frameworkName}); err != nil {
			findings = append(findings, failed(
				"allow it in register_frameworks of the masters' --acls or in their --roles, "+
					"or remove it from mesos.roles",
				"Mesos does not accept role %s%s: %v", role, d.principalSuffix(), err))
		} else {
			findings = append(findings, passed("Mesos accepts role %s%s", role, d.principalSuffix()))
		}
	}
	return findings
}

func (d *doctor) principalSuffix() string {
	if p := d.Config.Mesos.Principal; p != "" {
		return " for principal " + p
	}
	return ""
}

func (d *doctor) registrationFailure(err error) Finding {
	var fatal *mesos.FatalError
	switch text := err.Error(); {
	case errors.As(err, &fatal):
		return failed(fatal.Advice, "Mesos rejects the framework: %s", fatal.Mesos)
	case strings.Contains(text, "mesos.principal"): // the text has advice, followed by Mesos's message in brackets
		message, advice, _ := strings.Cut(text, ": ")
		advice, _, _ = strings.Cut(advice, " (")
		return failed(advice, "%s", message)
	case strings.Contains(strings.ToLower(text), "authorized"):
		return failed(
			fmt.Sprintf("allow it in register_frameworks of the masters' --acls, or correct mesos.role (%s) and "+
				"mesos.principal", d.Config.Mesos.Role), "%s", text)
	default:
		return failed("see the master's log", "%s", text)
	}
}
