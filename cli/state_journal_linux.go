package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// journalCommands returns the commands of `state` that open a journal, or load a backup as a scheduler would.
func journalCommands(a *app) []*cobra.Command {
	return []*cobra.Command{createCommand(a), inspectCommand(a), restoreCommand(a)}
}

func createCommand(a *app) *cobra.Command {
	var j journalFlags
	c := &cobra.Command{
		Use: "create", Short: "Create a new cluster in ZooKeeper", Args: cobra.NoArgs,
		Long: `Creates the state of a new cluster at the ZooKeeper path of journal.url, once, before its
first scheduler starts. Schedulers reject an empty path, because it may be mistyped. A
journal in a local directory needs no such step. An existing cluster is not changed.`,
		Example: "  perigee state create --config /etc/perigee/perigee.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := journalConfig(a, j, cmd)
			if err != nil {
				return err
			}
			created, err := storage.CreateCluster(cmd.Context(), s, newLogger(a.Err, s.Log))
			if err != nil {
				return err
			}
			message := "Created the cluster %s at %s.\n"
			if !created {
				message = "The cluster %s already exists at %s.\n"
			}
			a.printf(message, s.Cluster, s.Journal.URL)
			return nil
		},
	}
	j.add(c)
	return c
}

func backUpJournal(ctx context.Context, o *output, c *config.Server, dest string) error {
	state, cluster, err := restore.ReadJournal(ctx, c, newLogger(o.Err, c.Log))
	if err != nil {
		return err
	}
	h := state.Header(cluster, build.Version, time.Now().UTC())
	return saveBackup(o, dest, h, func(out io.Writer) (backup.Trailer, error) {
		return backup.Write(out, h, state.Records(""))
	})
}
