package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
)

func shortType(e *api.Event) string { return strings.TrimPrefix(e.Type, api.EventPrefix) }

func eventNoun(a *app) *cobra.Command {
	return noun("event", "List, follow and show events", eventListCommand(a), pastEventCommand(a))
}

func eventListCommand(a *app) *cobra.Command {
	var f client.EventFilter
	var follow bool
	var since string
	c := &cobra.Command{
		Use: "list [JOB]", Short: "Show past events, or follow new ones", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: completeJobs(a),
		Example:           "  perigee event list -f --job 'web/devel/*'\n  perigee event list --type 'task.*' -n 20",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 1 {
				if f.Job != "" {
					return exit.Usagef("name the job once: as an argument, or with --job")
				}
				if err := checkJob(args[0]); err != nil && !api.IsJobPattern(args[0]) {
					return err
				}
				f.Job = args[0]
			}
			warnUnknownTypes(a.output, f.Type)
			a.outages.isFollowing = follow
			isLimitGiven := cmd.Flags().Changed("last")
			switch {
			case f.After != "":
				f.Last = 0
			case since != "" && !isLimitGiven:
				f.Last = paging.NoLimit
			case follow && !isLimitGiven:
				f.Last = 0
			}
			f.Last = max(f.Last, paging.NoLimit)
			if since != "" {
				ago, err := parseAgo(since)
				if err != nil {
					return err
				}
				f.From = a.now().Add(-ago)
				a.noteExtent(paging.Extent{Missing: []string{
					"schedulers keep only recent events: `perigee history event list --since " + since + "` has all"}})
			}
			return showEvents(cmd.Context(), a.output, c, f, follow)
		}),
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "follow new events")
	c.Flags().BoolVarP(&follow, "watch", "w", false, "the same as --follow")
	c.Flags().StringVar(&since, "since", "", "only events within this `duration`: 30m, 3h")
	c.Flags().IntVarP(&f.Last, "last", "n", 50, "start with this many past events; -1 for all (0 with -f)")
	c.Flags().StringVar(&f.Team, "team", "", "only this team")
	c.Flags().StringVar(&f.Job, "job", "", "only jobs that match a pattern, such as web/devel/*")
	c.Flags().StringVar(&f.Type, "type", "", "only event types that match patterns, such as task.*,deploy.failed")
	c.Flags().StringVar(&f.After, "after", "", "only events after the one with this ID, which -o json shows")
	c.MarkFlagsMutuallyExclusive("since", "after")
	return c
}

func showEvents(ctx context.Context, o *output, c *client.Client, f client.EventFilter, follow bool) error {
	stream, err := c.Events(ctx, f)
	if err != nil {
		return err
	}
	defer func() { stream.Close() }()
	onlyCatchesUp := f.After != "" && !follow // following includes the backlog, and outlasts a failover
	if f.Last != 0 || onlyCatchesUp {
		if err := printBacklog(ctx, o, stream); err != nil {
			return err
		}
	}
	for follow {
		e, err := stream.Next(ctx)
		if oldest := resumeIDFromError(err); oldest != "" {
			if stream, err = resumeEvents(ctx, o, c, stream, f, oldest); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		if err := printEvent(o, &e); err != nil {
			return err
		}
	}
	return nil
}

// resumeEvents continues with the oldest retained event. Earlier ones were missed because no scheduler was reachable,
// or because of a burst of events.
func resumeEvents(
	ctx context.Context, o *output, c *client.Client, stream *client.Events, f client.EventFilter, oldest string,
) (*client.Events, error) {
	fmt.Fprintf(o.Err, "warning: the events after %s up to %s are no longer kept, and are missing here\n",
		stream.LastID(), oldest)
	f.After = oldest
	next, err := c.Events(ctx, f)
	if err != nil {
		return stream, err
	}
	stream.Close()
	return next, nil
}

// warnUnknownTypes warns about patterns that match no known event type. It is not an error, since a newer
// scheduler may have other types.
func warnUnknownTypes(o *output, patterns string) {
	types := slices.Sorted(maps.Keys(api.EventTypes()))
	for _, pattern := range strict.Split(patterns) {
		pattern = strings.TrimPrefix(pattern, api.EventPrefix)
		known := slices.ContainsFunc(types, func(t string) bool { ok, _ := path.Match(pattern, t); return ok })
		if known {
			continue
		}
		text := fmt.Sprintf("warning: no known event type matches %q", pattern)
		if suggestion := nearest.Name(pattern, types); suggestion != "" {
			text += "; did you mean " + suggestion + "?"
		}
		fmt.Fprintln(o.Err, text)
	}
}

// resumeIDFromError returns the oldest ID to resume from, according to an error response, or "".
func resumeIDFromError(err error) string {
	var p *api.Problem
	if errors.As(err, &p) && p.Status == http.StatusGone && len(p.Errors) > 0 {
		id, _ := p.Errors[0].Value.(string)
		return id
	}
	return ""
}

// printBacklog prints the past events of a stream, or nothing if it cannot read all of them.
func printBacklog(ctx context.Context, o *output, stream *client.Events) error {
	past := paging.List[api.Event]{Omitted: stream.Omitted(), Advice: paging.RaiseLimit}
	for e, err := range stream.Backlog(ctx) {
		if err != nil {
			return err
		}
		past.Items = append(past.Items, e)
	}
	return printEvents(o, past, "")
}

// printEvents is showList for events, which have a line each in JSON too. emptyMsg may be "".
func printEvents(o *output, events paging.List[api.Event], emptyMsg string) error {
	if len(events.Items) == 0 && emptyMsg != "" && !o.isJSON() {
		o.println(events.EmptyMessage(emptyMsg))
	}
	for i := range events.Items {
		if err := printEvent(o, &events.Items[i]); err != nil {
			return err
		}
	}
	o.noteExtent(events.Extent)
	return nil
}

func printEvent(o *output, e *api.Event) error {
	if o.isJSON() {
		return o.printJSONLine(e)
	}
	o.println(eventLine(o, e, true))
	return o.writeErr()
}

// eventLine formats an event on one line. withJob determines whether to include the name of the job.
func eventLine(o *output, e *api.Event, withJob bool) string {
	d := e.Data
	kind, action, _ := strings.Cut(shortType(e), ".")
	if d.Audit != nil && shortType(e) == api.AuditType {
		action = d.Audit.Operation
	}
	subject := cmp.Or(d.Job, d.Object, d.Host)
	switch {
	case d.Run != "":
		subject += "/" + d.Run
	case d.Instance != nil:
		subject += fmt.Sprintf("/%d", *d.Instance)
	}
	if !withJob {
		subject = strings.TrimPrefix(strings.TrimPrefix(subject, d.Job), "/")
		switch {
		case d.Instance != nil && d.Run == "":
			subject = "instance " + subject
		case d.Run != "":
			subject = "run " + subject
		default:
			subject = kind
		}
	}
	if subject == "" {
		subject = kind
	}
	if d.Job == "" {
		d.Host = "" // subject already names the host
	}
	line := fmt.Sprintf("%s  %s  %s", o.clock(e.Time), subject, strings.ReplaceAll(kind, "_", " ")+" "+o.state(action))
	if !withJob {
		line = fmt.Sprintf("%s  %s  %s", o.clock(e.Time), subject, o.state(action))
	}
	if strings.HasPrefix(kind, "deploy") && action != "started" {
		d.Actor, d.Message = "", "" // shown when the deploy started
	}
	if kind == "run" && d.Task != "" {
		d.Actor = "" // the requester was shown before the run had a task
	}
	if action == "autoscale_limited" {
		d.Reason = "" // the message says the same
	}
	return line + eventDetail(kind, &d)
}

func eventDetail(kind string, d *api.EventData) string {
	var parts []string
	if kind == "deploy" {
		parts = append(parts, fmt.Sprintf("deploy %d", d.Deploy))
	}
	if d.Task != "" {
		parts = append(parts, d.Task)
	}
	if d.Host != "" {
		parts = append(parts, "on "+d.Host)
	}
	if d.Actor != "" {
		parts = append(parts, "by "+d.Actor)
	}
	text := d.Message
	switch {
	case text == "":
		text = d.Reason
	case kind != "task" && d.Reason != "": // but a task's reason is a constant from Mesos
		text += ": " + d.Reason
	}
	s := ""
	if len(parts) > 0 {
		s = "  " + strings.Join(parts, " ")
	}
	return s + prefixed(": ", strings.ReplaceAll(text, "\n", " "))
}
