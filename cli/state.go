package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
)

func stateCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "state", Short: "Create, back up, inspect and restore the state of a cluster",
	}
	c.AddCommand(backupCommand(a), acceptCommand(a))
	c.AddCommand(journalCommands(a)...)
	return c
}

// standardStream is the file name that means standard input or output.
const standardStream = "-"

// journalFlags select the journal that a command uses.
type journalFlags struct {
	file string // configuration file
	url  string
}

func (j *journalFlags) add(c *cobra.Command, sections ...string) {
	c.Flags().StringVar(&j.url, "journal", "",
		"URL of the journal, as in journal.url: file:///directory or zk://host:2181/path")
	c.Flags().StringVar(&j.file, "config", "", "configuration file of the scheduler, for settings that you do not pass")
	config.AddServerFlags(c.Flags(), append(sections, "cluster", "journal")...)
	must(c.Flags().MarkHidden("journal-url"))
	must(c.MarkFlagFilename("config", "yaml", "yml"))
}

// journalConfig returns the configuration with the selected journal.
func journalConfig(a *app, j journalFlags, c *cobra.Command) (*config.Server, error) {
	if j.url != "" {
		if err := c.Flags().Set("journal-url", j.url); err != nil {
			return nil, err
		}
	}
	s, _, err := config.LoadServer(config.ServerFile(j.file, a.Environ), a.Environ, c.Flags())
	return s, err
}

func backupCommand(a *app) *cobra.Command {
	var j journalFlags
	var minIndex uint64
	c := &cobra.Command{
		Use: "backup [FILE]", Short: "Write the state to a file", Args: cobra.MaximumNArgs(1),
		Long: `Writes a consistent snapshot of the state to a file. The default name contains the cluster
and the time; - is standard output. You can use any scheduler, the leader or a standby;
the backup delays nothing. --journal reads the journal directly, for when no scheduler
is reachable.

The file contains all secrets of the state. Only you can read it; keep it that way. It has those of
` + "`perigee secret set`" + ` only encrypted, and not their key: without the file in secrets.key, they are lost.`,
		Example: "  perigee state backup\n" +
			"  perigee state backup --journal file:///var/lib/perigee/journal /backup/perigee.backup",
		RunE: func(cmd *cobra.Command, args []string) error {
			dest := ""
			if len(args) > 0 {
				dest = args[0]
			}
			if dest == standardStream && a.terminal {
				return exit.Usagef("a backup is not text: name a file, or redirect the output")
			}
			if j.url == "" {
				return backUpLive(cmd.Context(), a, dest, minIndex)
			}
			s, err := journalConfig(a, j, cmd)
			if err != nil {
				return err
			}
			return backUpJournal(cmd.Context(), a.output, s, dest)
		},
	}
	j.add(c)
	c.Flags().Uint64Var(&minIndex, "min-index", 0, "wait until the scheduler has this entry of the journal")
	return c
}

// backUpLive gets a backup from a scheduler. It verifies the data as it arrives, so that only complete
// backups are saved as files.
func backUpLive(ctx context.Context, a *app, dest string, minIndex uint64) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	// Listed first, so that writes during the backup do not count as missing. The backup matters more than the list.
	schedulers, _ := c.Schedulers(ctx)
	body, err := c.BackupState(ctx, minIndex)
	if err != nil {
		return err
	}
	defer body.Close()
	copied := new(deferredWriter)
	r, err := backup.NewReader(io.TeeReader(body, copied))
	if err != nil {
		return fmt.Errorf("backup from %s: %w", c.Base(), err)
	}
	a.warn(newerStateWarnings(schedulers, r.Header().Index)...)
	return saveBackup(a.output, dest, r.Header(), func(out io.Writer) (backup.Trailer, error) {
		if err := copied.setDest(out); err != nil {
			return backup.Trailer{}, err
		}
		t, err := r.Each(func(string, []byte) error { return nil })
		if err != nil {
			err = fmt.Errorf("backup from %s: %w", c.Base(), err)
		}
		return t, err
	})
}

// newerStateWarnings names the schedulers that have, or may have, more than a backup that ends at an index.
func newerStateWarnings(schedulers []api.Scheduler, index uint64) (warnings []string) {
	hasLeader := slices.ContainsFunc(schedulers, func(s api.Scheduler) bool { return s.Role == api.RoleLeader })
	for _, s := range schedulers {
		switch {
		case s.Index > index:
			warnings = append(warnings, fmt.Sprintf("this backup ends at entry %d, but another scheduler is ahead, "+
				"at entry %d: save its newer state with --api %s", index, s.Index, s.Address))
		case s.Unreachable != "" && !hasLeader:
			warnings = append(warnings, fmt.Sprintf("%s may have newer state than this backup: %s",
				s.Address, s.Unreachable))
		}
	}
	return warnings
}

// deferredWriter buffers writes until its destination is set.
type deferredWriter struct {
	buf []byte
	out io.Writer
}

func (s *deferredWriter) Write(b []byte) (int, error) {
	if s.out != nil {
		return s.out.Write(b)
	}
	s.buf = append(s.buf, b...)
	return len(b), nil
}

func (s *deferredWriter) setDest(out io.Writer) error {
	_, err := out.Write(s.buf)
	s.buf, s.out = nil, out
	return err
}

// saveBackup writes a backup to the requested place and prints a summary.
func saveBackup(o *output, dest string, h backup.Header, write func(io.Writer) (backup.Trailer, error)) error {
	if dest == standardStream {
		_, err := write(o.Out)
		return err
	}
	if dest == "" {
		dest = backup.FileName(h)
	}
	var t backup.Trailer
	err := backup.Save(dest, func(out io.Writer) (err error) {
		t, err = write(out)
		return err
	})
	if err != nil {
		return err
	}
	saved := struct {
		File string `json:"file"`
		backup.Header
		Size   int64  `json:"size"`
		SHA256 string `json:"sha256"`
	}{dest, h, fileSize(dest), t.SHA256}
	return o.show(saved, func() {
		o.printf("%s: %s, entry %d of incarnation %s, %s.\n", dest, english.Count(int(t.Records), "record"), h.Index,
			h.Incarnation, formatSize(api.Bytes(saved.Size)))
	})
}

func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
