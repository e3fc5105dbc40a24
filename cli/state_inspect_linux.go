package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

func inspectCommand(a *app) *cobra.Command {
	var j journalFlags
	var records string
	var verify bool
	c := &cobra.Command{
		Use: "inspect FILE", Short: "Show what a backup or a journal contains", Args: cobra.MaximumNArgs(1),
		Long: `Verifies a backup and shows what it contains. With --journal, it shows a journal instead,
and does not change it. --verify also loads the state as a scheduler would. --records
prints the records whose keys have a prefix, as one JSON object a line, including their
secrets.`,
		Example: "  perigee state inspect perigee.backup\n  perigee state inspect perigee.backup --records job/web/",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 == (j.url == "") {
				return exit.Usagef("name a FILE, or a journal with --journal")
			}
			state, h, file, err := openState(a, cmd, j, args)
			if err != nil {
				return err
			}
			if verify {
				if err := contents.Verify(state); err != nil {
					return &exit.Error{Code: exit.Invalid, Err: fmt.Errorf("no scheduler can load this state: %w", err)}
				}
			}
			if cmd.Flags().Changed("records") {
				return contents.Dump(a.Out, state, records)
			}
			summary, err := contents.Summarize(h, state)
			if err != nil {
				return &exit.Error{Code: exit.Invalid, Err: err}
			}
			all := struct {
				*contents.Summary
				*backupFile
				Verified bool `json:"verified,omitempty"`
			}{summary, file, verify}
			return a.show(all, func() { printState(a.output, summary, file, verify) })
		},
	}
	j.add(c)
	c.Flags().StringVar(&records, "records", "", "print the records whose keys have this prefix, as JSON")
	c.Flags().BoolVar(&verify, "verify", false, "also load the state as a scheduler would")
	return c
}

// backupFile describes the file of a backup.
type backupFile struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// openState reads the backup or journal that the command line selects. For a journal, the returned file
// is nil.
func openState(
	a *app, cmd *cobra.Command, j journalFlags, args []string,
) (*contents.State, backup.Header, *backupFile, error) {
	if j.url == "" {
		return readBackup(a, args[0])
	}
	c, err := journalConfig(a, j, cmd)
	if err != nil {
		return nil, backup.Header{}, nil, err
	}
	state, cluster, err := restore.ReadJournal(cmd.Context(), c, newLogger(a.Err, c.Log))
	if err != nil {
		return nil, backup.Header{}, nil, err
	}
	return state, state.Header(cluster, "", time.Time{}), nil, nil
}

// readBackup reads a complete backup. An incomplete one is an error of kind exit.Invalid.
func readBackup(a *app, path string) (*contents.State, backup.Header, *backupFile, error) {
	in := io.NopCloser(a.In)
	if path != standardStream {
		f, err := os.Open(path)
		if err != nil {
			return nil, backup.Header{}, nil, err
		}
		in = f
	}
	defer in.Close()
	counted := &countingReader{in: in}
	state, h, t, err := contents.Read(counted)
	if err != nil {
		if isInvalidBackup(err) {
			err = &exit.Error{Code: exit.Invalid, Err: fmt.Errorf("%s: %w", path, err)}
		}
		return nil, h, nil, err
	}
	return state, h, &backupFile{Size: counted.n, SHA256: t.SHA256}, nil
}

// isInvalidBackup reports whether an error means that the file is not a valid backup.
func isInvalidBackup(err error) bool {
	return errors.Is(err, backup.ErrNotBackup) || errors.As(err, new(*backup.VersionError)) ||
		errors.As(err, new(*backup.TruncatedError)) || errors.As(err, new(*backup.DamagedError))
}

type countingReader struct {
	in io.Reader
	n  int64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.in.Read(b)
	c.n += int64(n)
	return n, err
}

func printState(o *output, s *contents.Summary, file *backupFile, verified bool) {
	facts := o.table()
	facts.addField("Cluster", s.Cluster)
	facts.addField("Incarnation", s.Incarnation)
	facts.addField("Framework", s.Framework)
	facts.addField("Entry", fmt.Sprintf("%d of epoch %d", s.Index, s.Epoch))
	if file != nil {
		facts.addField("Made", fmt.Sprintf("%s by perigee %s", formatUTC(s.At), s.Program))
		facts.addField("Size", fmt.Sprintf("%s, SHA-256 %s", formatSize(api.Bytes(file.Size)), file.SHA256))
	}
	if s.Newest != nil {
		facts.addField("Covers", fmt.Sprintf("%s to %s", formatUTC(*s.Oldest), formatUTC(*s.Newest)))
	}
	facts.addField("Tasks", tasksByState(s.Tasks))
	for _, r := range s.Restores {
		facts.addField("Restored", fmt.Sprintf("%s from entry %d of incarnation %s, a backup of %s%s",
			formatUTC(r.At), r.Index, r.Incarnation, formatUTC(r.MadeAt), prefixed(", by ", plain.Line(r.By))))
	}
	if verified {
		facts.addField("Verified", "a scheduler can load it")
	}
	facts.print()
	o.println()
	printList(o, s.Kinds, "", []string{"KIND", "RECORDS", "SIZE", "NOTE"}, func(k contents.KindSize) []string {
		note := ""
		if k.Unknown {
			note = "not known to this version, and kept as it is"
		}
		return []string{k.Kind, fmt.Sprint(k.Records), formatSize(api.Bytes(k.Bytes)), note}
	})
	printSection(o, s.Jobs, []string{"JOB", "KIND", "INSTANCES", "DEPLOY", "TASKS", "RUNS", "STATE"},
		func(j contents.Job) []string {
			instances := ""
			if j.Kind == api.KindService {
				instances = fmt.Sprint(j.Instances)
			}
			return []string{
				j.Job, string(j.Kind), instances, fmt.Sprint(j.Deploy), fmt.Sprint(j.Tasks),
				fmt.Sprint(j.Runs), j.State,
			}
		})
}

// tasksByState lists the number of live tasks in each state, largest first.
func tasksByState(tasks map[string]int) string {
	all, parts := 0, []string{}
	names := make([]string, 0, len(tasks))
	for name, n := range tasks {
		all += n
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int {
		if tasks[a] != tasks[b] {
			return tasks[b] - tasks[a]
		}
		return strings.Compare(a, b)
	})
	for _, name := range names {
		parts = append(parts, fmt.Sprintf("%d %s", tasks[name], name))
	}
	if all == 0 {
		return "none"
	}
	return fmt.Sprintf("%s: %s", english.Count(all, "live task"), strings.Join(parts, ", "))
}

// formatUTC formats a time with its zone, since a backup may be read in another one.
func formatUTC(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
