package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func historyCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "history", Short: "Search finished tasks, runs and deploys, and past events",
		Long: `Lists finished tasks, runs and deploys, and past events, newest first, even long after they
have left the live state.

Times are RFC 3339 or local: 2026-11-21, '2026-11-21 02:00'. --from and --to select what
was active at some time between them.`,
		Example: "  perigee history task list --agent host17 --from '2026-11-21 02:00' --to '2026-11-21 04:00'\n" +
			"  perigee history task list --job 'web/prod/*' --state failed --text 'connection refused' --since 3d\n" +
			"  perigee history run list --param day=2026-11-20\n  perigee history deploy list --team web --by anna\n" +
			"  perigee history event list --type 'token.*,webhook.*' --since 90d",
	}
	c.AddCommand(&cobra.Command{
		Use: "show", Short: "Show how current the history is", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			state, err := c.History(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(state, func() { printHistory(a.output, state) })
		}),
	})
	records := func(name string, verbs ...*cobra.Command) *cobra.Command {
		return noun(name, "List and show past "+name+"s", verbs...)
	}
	c.AddCommand(
		records("task", pastTasksCommand(a), pastTaskCommand(a)),
		records("run", pastRunsCommand(a), pastRunCommand(a)),
		records("deploy", pastDeploysCommand(a), pastDeployCommand(a)),
		records("event", pastEventsCommand(a), pastEventCommand(a)))
	return c
}

// historyFlags are the flags that all history lists have in common.
type historyFlags struct {
	f               api.HistoryFilter
	from, to, since string
	states, types   string
	parameters      []string
	limit           int
}

func (p *historyFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&p.f.Job, "job", "", "only this job, a part of its name, or a pattern such as web/prod/*")
	c.Flags().StringVar(&p.f.Team, "team", "", "only this team")
	c.Flags().StringVar(&p.f.Stage, "stage", "", "only this stage")
	c.Flags().StringVar(&p.from, "from", "", "only records that ended at this `time` or later")
	c.Flags().StringVar(&p.to, "to", "", "only records that began before this `time`")
	c.Flags().StringVar(&p.since, "since", "", "only records that ended within this `duration`: 30m, 3h, 7d")
	addLimitFlag(c, &p.limit)
}

// filter returns the filter that the flags specify.
func (p *historyFlags) filter(now time.Time) (f api.HistoryFilter, err error) {
	f = p.f
	f.From, err = parseTime("--from", p.from)
	if err != nil {
		return f, err
	}
	f.To, err = parseTime("--to", p.to)
	if err != nil {
		return f, err
	}
	if p.since != "" {
		ago, err := parseAgo(p.since)
		if err != nil {
			return f, err
		}
		if p.from != "" {
			return f, exit.Usagef("--since and --from exclude each other: leave one out")
		}
		f.From = now.Add(-ago)
	}
	f.States, f.Types = strict.Split(p.states), strict.Split(p.types)
	f.Parameters, err = parsePairs("--param", "NAME=VALUE", p.parameters)
	return f, err
}

// parseTime parses a time in one of several formats.
func parseTime(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	for _, layout := range []string{
		"2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02",
	} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, exit.Usagef(
		"%s %q is not a time: write it as 2026-11-21T02:00:00Z, '2026-11-21 02:00' or 2026-11-21", flag, text)
}

// parseAgo parses the value of --since, a positive duration.
func parseAgo(text string) (time.Duration, error) {
	var d api.Duration
	if err := d.UnmarshalText([]byte(text)); err != nil || d <= 0 {
		return 0, exit.Usagef("--since %q is not a duration: write it as 30m, 3h or 7d", text)
	}
	return d.Std(), nil
}

// fetchHistory returns the first n records that match.
func fetchHistory[T any](ctx context.Context, o *output, c *client.Client, f api.HistoryFilter, n int,
	get func(*client.Client, context.Context, api.HistoryFilter) (*api.HistoryPage[T], error),
) (paging.List[T], error) {
	var extent api.HistoryExtent
	l, err := paging.First(n, func(limit int, cursor string) (*api.Page[T], error) {
		f.Limit, f.Cursor = limit, cursor
		page, err := get(c, ctx, f)
		if err != nil {
			return nil, err
		}
		extent = page.History
		return &api.Page[T]{Items: page.Items, Next: page.Next}, nil
	})
	l.Missing = append(l.Missing, missingFromHistory(o, extent)...)
	return l, err
}

// historyListCommand sets up c to list the history records that get returns.
func historyListCommand[T any](a *app, c *cobra.Command, p *historyFlags,
	get func(*client.Client, context.Context, api.HistoryFilter) (*api.HistoryPage[T], error),
	print func(*output, paging.List[T]) error) *cobra.Command {
	c.Args = cobra.NoArgs
	p.add(c)
	_, listsTasks := any(new(T)).(*api.Task)
	c.RunE = a.withClient(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		if p.limit == 0 {
			return exit.Usagef("-n must be at least 1, or -1 for all")
		}
		f, err := p.filter(a.now())
		if err != nil {
			return err
		}
		items, err := fetchHistory(cmd.Context(), a.output, cl, f, p.limit, get)
		if err != nil {
			return err
		}
		if err := print(a.output, items); err != nil {
			return err
		}
		if f.Agent != "" && listsTasks && !a.isJSON() {
			return printLiveTasksNote(cmd.Context(), a.output, cl, f)
		}
		return nil
	})
	return c
}

// missingFromHistory describes the records that history may lack because of its lag or its gaps.
func missingFromHistory(o *output, h api.HistoryExtent) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if h.Problem != "" {
		note("the history of this scheduler is not up to date: %s", h.Problem)
	} else if h.Behind.Std() > 10*time.Second {
		note("history is %s behind: the latest entries are missing", shortDuration(h.Behind.Std()))
	}
	for _, g := range h.Gaps {
		from := "before"
		if g.From != nil {
			from = "from " + o.clock(*g.From)
		}
		if g.After == g.Through {
			note("history has a gap up to %s: it replaces a lost one, so tasks, runs and deploys that ended earlier "+
				"may be missing", o.clock(g.To))
			continue
		}
		note("history has a gap %s to %s (after event %s, up to %s): the events between are missing, and tasks, "+
			"runs and deploys that ended then may be", from, o.clock(g.To), g.After, g.Through)
	}
	return notes
}

// maxLiveTasksNamed is the maximum number of tasks that printLiveTasksNote names.
const maxLiveTasksNamed = 10

// printLiveTasksNote names tasks that ran on an agent in the given period and are still running, and therefore not
// in history yet.
func printLiveTasksNote(ctx context.Context, o *output, c *client.Client, f api.HistoryFilter) error {
	var names []string
	count := 0
	for _, filter := range []client.TaskFilter{{Host: f.Agent}, {Agent: f.Agent}} {
		tasks, err := listTasks(ctx, c, filter)
		if err != nil {
			return err
		}
		for _, t := range tasks {
			if t.LaunchedAt == nil || !f.To.IsZero() && !t.LaunchedAt.Before(f.To) {
				continue
			}
			if count++; count <= maxLiveTasksNamed {
				names = append(names, fmt.Sprintf("%s (%s)", targetName(&t), t.ID))
			}
		}
		if count > 0 {
			break
		}
	}
	if count == 0 || len(f.States) > 0 || f.Text != "" {
		return nil
	}
	fmt.Fprintln(o.Err, "note: not finished, so not listed:", plain.Line(english.PartialList(names, count)))
	return nil
}

func printHistory(o *output, h *api.HistoryState) {
	location := "a file of this scheduler's own"
	if h.Shared {
		location = "shared by all schedulers"
	}
	facts := o.table()
	facts.addField("kept in", h.Kind+", "+location)
	facts.addField("through", fmt.Sprintf("journal entry %d of %s", h.Through, h.Incarnation))
	if h.Waiting > 0 {
		facts.addField("waiting", fmt.Sprintf("%d, the oldest for %s", h.Waiting, shortDuration(h.Behind.Std())))
	}
	for _, kind := range []string{"tasks", "runs", "deploys", "events", "specs"} {
		if n := h.Rows[kind]; n > 0 && kind == "events" {
			facts.addField(kind, fmt.Sprintf("in %d blocks", n))
		} else if n > 0 {
			facts.addField(kind, fmt.Sprint(n))
		}
	}
	facts.addField("size", formatSize(api.Bytes(h.Bytes)))
	facts.print()
	o.noteExtent(paging.Extent{Missing: missingFromHistory(o, h.HistoryExtent)})
}
