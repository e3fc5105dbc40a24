package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/auditfield"
)

func auditNoun(a *app) *cobra.Command {
	list := auditListCommand(a)
	c := noun("audit", list.Short, list, rejectedCommand(a))
	c.Example = "  perigee audit list --since 24h\n  perigee audit refused"
	return c
}

func auditListCommand(a *app) *cobra.Command {
	p := new(historyFlags)
	c := &cobra.Command{
		Use: "list", Short: "Show who changed what",
		Long: `Lists changes, newest first: who made them, when, from which address, with which token
and Idempotency-Key, and what changed.`,
		Example: "  perigee audit list --job 'payments/prod/*' --since 24h\n" +
			"  perigee audit list --token-id 435namd367 -o json",
	}
	c.Flags().StringVar(&p.f.ActorPart, "by", "", "only by this user, or a part of the name")
	c.Flags().StringVar(&p.f.Secret, "secret", "", "only about this secret, or a part of its name")
	c.Flags().StringVar(&p.f.Token, "token-id", "", "only with the token that has this ID")
	c.Flags().StringVar(&p.f.Operation, "operation", "",
		"only this operation, such as scale-job; read-secrets lists the tasks that got secrets")
	c.Flags().StringVar(&p.f.Object, "object", "", "only about the webhook, token or deploy group with this ID")
	historyListCommand(a, c, p, (*client.Client).Audit, printAudit)
	return c
}

func printAudit(o *output, entries paging.List[api.AuditEntry]) error {
	return listPart(o, entries, "No matching changes.", []string{"TIME", "WHO", "FROM", "OPERATION", "OF", "CHANGED"},
		func(e api.AuditEntry) []string {
			return []string{
				o.clock(e.Time), e.Actor, e.From, e.Operation, auditTarget(&e), formatAuditChange(e.Before, e.After),
			}
		})
}

// auditTarget names the object that a write changed.
func auditTarget(e *api.AuditEntry) string {
	switch {
	case e.Run != "":
		return e.Job + "/" + e.Run
	case e.Task != "":
		return joinNonEmpty(" ", e.Job, e.Task)
	case e.Job != "":
		return e.Job
	case e.Team == "*" || e.Team == "":
		return e.Object
	}
	return joinNonEmpty(" of ", e.Object, e.Team)
}

// formatAuditChange describes the differences: instances 2 -> 3, paused false -> true.
func formatAuditChange(before, after json.RawMessage) string {
	oldFields, newFields := auditFields(before), auditFields(after)
	names := slices.Collect(maps.Keys(oldFields))
	for name := range newFields {
		if _, ok := oldFields[name]; !ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for i, name := range names {
		old, inOld := oldFields[name]
		now, inNew := newFields[name]
		switch {
		case inOld && inNew:
			names[i] = name + " " + old + " -> " + now
		case inNew:
			names[i] = name + " " + now
		case len(after) > 0:
			names[i] = name + " " + old + " -> gone"
		default:
			names[i] = name + " " + old
		}
	}
	change := strings.Join(names, ", ")
	switch {
	case len(before) > 0 && len(after) == 0:
		return joinNonEmpty(": ", "removed", change)
	case len(before) == 0 && len(after) > 0:
		return joinNonEmpty(": ", "new", change)
	}
	return change
}

// auditFields returns the fields of a changed object, formatted for display.
func auditFields(text json.RawMessage) map[string]string {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var all map[string]any
	if err := d.Decode(&all); err != nil {
		return nil // an unknown format from a newer version
	}
	out := make(map[string]string, len(all))
	for name, value := range all {
		s := plain.Line(fmt.Sprint(value))
		if s == "" || strings.ContainsAny(s, " ,") {
			s = fmt.Sprintf("%q", s)
		}
		if label := auditfield.Label(name); label != "" {
			out[plain.Line(label)] = s
		}
	}
	return out
}

func rejectedCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "refused", Short: "List requests that were recently denied", Args: cobra.NoArgs,
		Long: `Lists the last 500 requests that this scheduler denied: those without a valid token (status
401), those that the token does not permit (403), and those above a rate limit (429).`,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Refusals(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, all, "This scheduler has denied no requests since it started.",
				[]string{"TIME", "STATUS", "FROM", "WHO", "OPERATION", "PATH", "WHY"},
				func(r api.RefusedRequest) []string {
					return []string{
						a.clock(r.Time), fmt.Sprint(r.Status), r.From, r.Caller, r.Operation, r.Path, r.Detail,
					}
				})
		}),
	}
}
