package restore

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// restoreOver restores a backup into a journal with the replaced state. It returns the result, and what it has kept.
func (w *world) restoreOver(replaced *world) (*world, string) {
	return w.restoreInto(w.journalWith(replaced), w.TempDir())
}

func (w *world) restoreInto(c *config.Server, saveTo string) (*world, string) {
	log := slog.New(slog.DiscardHandler)
	plan, err := Run(w.Context(),
		Options{Config: c, Log: log, State: w.State, Offline: true, Replace: true, SaveTo: saveTo})
	require.NoError(w, err)
	state, _, err := ReadJournal(w.Context(), c, log)
	require.NoError(w, err)
	return &world{w.T, state}, strings.Join(plan.Kept, "\n")
}

func (w *world) clone() *world { return &world{w.T, w.Clone()} }

func (w *world) adminToken(id string, revokedAt int64) {
	w.put(record.TokenKey(id), &record.Token{Id: id, Team: "*", Role: "admin", RevokedAt: revokedAt})
}

func (w *world) validTokens() (ids []string) {
	for _, t := range recordsOf[*record.Token](w.State, record.PrefixToken) {
		if t.RevokedAt == 0 {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

func TestKeep_RevokedTokens(t *testing.T) {
	t.Parallel()
	backup := newWorld(t)
	for _, id := range []string{"evicted", "leaked", "valid"} {
		backup.adminToken(id, 0)
	}
	later := backup.clone()
	later.Delete(record.TokenKey("evicted"))
	later.adminToken("leaked", 5)
	later.adminToken("new", 0)
	after, kept := backup.restoreOver(later)
	require.Equal(t, []string{"valid"}, after.validTokens())
	require.Regexp(t, "^the revocations of tokens: evicted.*leaked$", kept)

	again, _ := backup.restoreOver(after)
	require.Equal(t, []string{"valid"}, again.validTokens(), "a second restore")

	later.adminToken("valid", 6)
	after, _ = backup.restoreOver(later)
	require.Equal(t, []string{"new"}, after.validTokens(), "somebody can still create tokens")
}

func TestKeep_InfersNothingFromAnotherHistory(t *testing.T) {
	t.Parallel()
	backup, older, other := newWorld(t), newWorld(t), newWorld(t)
	backup.Index = 500
	backup.adminToken("t1", 0)
	other.put(record.KeyCluster, &record.Cluster{Incarnation: "efgh"})
	other.adminToken("t1", 5)
	for _, replaced := range []*world{nil, older, other} {
		after, kept := backup.restoreOver(replaced)
		require.Equal(t, []string{"t1"}, after.validTokens())
		require.Empty(t, kept)
	}
}

func TestKeep_AfterAnInterruptedRestore(t *testing.T) {
	t.Parallel()
	backup, later, saveTo := newWorld(t), newWorld(t), t.TempDir()
	backup.adminToken("leaked", 0)
	later.adminToken("leaked", 5)
	c := backup.journalWith(later)
	backup.restoreInto(c, saveTo)
	j, err := file.Open(strings.TrimPrefix(c.Journal.URL, "file://"), file.Options{Restore: true})
	require.NoError(t, err)
	require.NoError(t, j.Erase(t.Context()))
	require.NoError(t, j.Close())

	after, _ := backup.restoreInto(c, saveTo)
	require.Empty(t, after.validTokens())
}

func TestKeep_RemovedGrantsAndSigningKeys(t *testing.T) {
	t.Parallel()
	grants := func(w *world, all ...*record.JobGrant) {
		w.put(record.JobGrantsKey("shop"), &record.JobGrants{Team: "shop", Grants: all})
	}
	grant := func(team, role string) *record.JobGrant {
		return &record.JobGrant{Job: loadJob, Team: team, Role: role}
	}
	activeKey := func(w *world, id string) {
		w.put(record.KeySigningKeys, &record.SigningKeys{Keys: []*record.SigningKey{{Id: id, ActivatedAt: 1}}})
		w.put(record.SealedSigningKey(id), &record.Sealed{Key: "k"})
	}
	backup, later := newWorld(t), newWorld(t)
	grants(backup, grant("lowered", "operator"), grant("removed", "viewer"))
	grants(later, grant("lowered", "viewer"), grant("new", "viewer"))
	activeKey(backup, "leaked")
	activeKey(later, "next")

	after, _ := backup.restoreOver(later)
	kept := recordOf[*record.JobGrants](after.State, record.JobGrantsKey("shop")).Grants
	require.Len(t, kept, 1)
	require.Equal(t, "viewer in lowered", kept[0].Role+" in "+kept[0].Team)
	require.Equal(t, "next", recordOf[*record.SigningKeys](after.State, record.KeySigningKeys).Active().Id)
	require.NotNil(t, after.Get(record.SealedSigningKey("next")))
	require.Nil(t, after.Get(record.SealedSigningKey("leaked")))
}
