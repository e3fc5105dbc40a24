package restore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// A restore takes back what people have asked for since the backup, but it cannot take back what has happened. So it
// keeps some facts of the journal that it replaces.

// keepRules each take one kind of fact from the replaced journal.
var keepRules = []func(*keeper){
	keepRevokedTokens,
	keepSignOuts,
	keepRemovedGrants,
	keepRemovedSigningKeys,
	keepStageUsers,
	keepFinishedRuns,
	keepPauses,
	keepInterruptedCommands,
	onlyFromNewest(keepAttachments),
	keepUpstreams,
}

// onlyFromNewest hides an outdated later state from a rule that would settle a question by it, and wrongly.
func onlyFromNewest(rule func(*keeper)) func(*keeper) {
	return func(k *keeper) {
		later := k.later
		if !k.KeptNewest {
			k.later = nil
		}
		rule(k)
		k.later = later
	}
}

// keeper adds facts of the replaced journal to the state of a backup. All of its states are migrated.
type keeper struct {
	core.Restoration
	// state begins as the backup's. The new incarnation starts from it.
	state *contents.State
	// replaced is any readable state of the same cluster, even an older one. Rules run only if there is one.
	replaced *contents.State
	// later is replaced if that continues the backup, and otherwise nil. Only then does a missing record mean anything.
	// More may have happened after it, unless KeptNewest is set.
	later *contents.State

	notes   []string      // for Plan.Kept
	setBack []*record.Run // of workflows, whose progress cannot be kept
	err     error
}

// keep applies keepRules to a copy of a backup. replaced may be nil.
func keep(backup, replaced *contents.State, inc core.Restoration, w witnesses) (*keeper, error) {
	state, err := backup.Migrated()
	if err != nil {
		return nil, err
	}
	k := &keeper{Restoration: inc, state: state}
	if replaced == nil || !isSameCluster(replaced, backup) {
		return k, nil
	}
	k.replaced, err = replaced.Migrated()
	if err != nil {
		return k, nil // it is damaged, or of a newer release, which may be the reason for the restore
	}
	if continues(replaced, backup) {
		k.later = k.replaced
		k.KeptNewest = isNewest(replaced, backup, w)
	}
	for _, rule := range keepRules {
		rule(k)
	}
	return k, k.err
}

// put replaces a record of the state.
func (k *keeper) put(key string, m record.Message) {
	k.err = errors.Join(k.err, k.state.Write(key, m))
}

// take makes a record of the state what it is in the replaced journal, which may lack it.
func (k *keeper) take(key string) {
	if value := k.replaced.Get(key); value != nil {
		k.state.Put(key, value)
	} else {
		k.state.Delete(key)
	}
}

// note tells the operator what is kept, unless names is empty.
func (k *keeper) note(what string, names []string) {
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	k.notes = append(k.notes, fmt.Sprintf("%s: %s", what, english.List(names, maxNamed)))
}

// isSameCluster reports whether two states have the same origin. A test cluster with its own volumes is another one.
func isSameCluster(a, b *contents.State) bool {
	origin := func(c *record.Cluster) string {
		if len(c.GetRestores()) > 0 {
			return c.Restores[0].Incarnation
		}
		return c.GetIncarnation()
	}
	return origin(a.Cluster()) == origin(b.Cluster()) && a.Cluster().GetCreatedAt() == b.Cluster().GetCreatedAt()
}

// continues reports whether a state has everything in a backup as its past, also through restores.
func continues(s, backup *contents.State) bool {
	incarnation := backup.Cluster().GetIncarnation()
	if s.Cluster().GetIncarnation() == incarnation {
		return !journalOf(s).Lacks(journalOf(backup).Last())
	}
	return slices.ContainsFunc(s.Cluster().GetRestores(), func(r *record.Restored) bool {
		return r.Incarnation == incarnation && r.Index >= backup.Index
	})
}

// replacedSuffix ends the name of the backup that a restore makes of the journal.
const replacedSuffix = "-replaced.backup"

// replacedState returns the state that the restore replaces, or nil. An interrupted restore has erased the journal, so
// its repetition reads the newest copy that it has saved of this cluster.
func (r *restorer) replacedState() *contents.State {
	if !r.plan.Unfinished {
		return r.existing
	}
	files, _ := os.ReadDir(r.SaveTo) // without a copy, the plan warns as for a lost journal
	for _, file := range slices.Backward(files) {
		if !strings.HasSuffix(file.Name(), replacedSuffix) {
			continue
		}
		if s := readBackup(filepath.Join(r.SaveTo, file.Name())); s != nil && isSameCluster(s, r.State) {
			return s
		}
	}
	return nil
}

// readBackup returns nil for a file that is not a complete backup.
func readBackup(path string) *contents.State {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	s, _, _, _ := contents.Read(f)
	return s
}
