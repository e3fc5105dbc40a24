package fault

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// TestUpgrade upgrades three schedulers to the next version, one by one, and downgrades them again,
// while work runs and jobs are edited. Each version leads with standbys of the other. Fields and records
// that only the next version knows survive rewrites and compactions by this one, and tasks are not
// affected.
func TestUpgrade(t *testing.T) {
	servers := sharedZooKeeper(t)
	begun := time.Now()
	next := nextVersion(t)
	t.Logf("%v to build the next version", time.Since(begun).Round(time.Millisecond))
	t.Parallel() // after the build, which could make concurrent tests time out
	w := newWorld(t, servers, shared.Chroot(t))
	before, pids := w.liveTasks(web)

	a, b, c := w.schedulers[0], w.schedulers[1], w.schedulers[2]
	current := w.versionOf(a)
	w.makeLeader(a)
	w.rollTo(next, b, c)
	w.requireVersion(a, current)
	w.edit("this version leads over standbys of the next")
	w.rollTo(next, a)
	leader := w.leader()
	w.requireVersion(leader, "next")
	w.edit("all are of the next version")
	ends := w.holdRun("upgrade") // this version will rewrite its records
	eventually(t, "the next version has written what this one does not know", func() error {
		return w.journal.read(func() error { return w.checkRewritten("next") })
	})

	w.rollTo(built.perigee, w.others(leader)...)
	w.edit("the next version leads over standbys of this one")
	w.rollTo(built.perigee, leader)
	old := w.leader()
	w.requireVersion(old, current)
	w.edit("all are of this version again")
	ends()
	w.awaitSucceeded("upgrade")
	w.compact()
	require.NoError(t, w.journal.catchUp())
	require.NoError(t, w.journal.read(func() error { return w.checkRewritten(current) }))

	second := w.others(old)[0]
	w.rollTo(next, second)
	w.makeLeader(second)
	w.edit("the next version leads again, and has read what this one compacted")
	w.audit()
	require.NoError(t, w.journal.read(w.checkPreserved))
	after, _ := w.liveTasks(web)
	require.Equal(t, before, after, "tasks were replaced")
	require.NoError(t, pids())
}

// rollTo restarts schedulers with another binary.
func (w *world) rollTo(binary string, schedulers ...*scheduler) {
	w.Helper()
	for _, s := range schedulers {
		s.binary = binary
		w.roll(s)
	}
}

func (w *world) versionOf(s *scheduler) string {
	w.Helper()
	ctx, cancel := requestContext()
	defer cancel()
	status, err := s.Scheduler(ctx)
	require.NoError(w, err)
	return status.Version
}

func (w *world) requireVersion(s *scheduler, version string) {
	w.Helper()
	require.Equal(w, version, w.versionOf(s))
	require.Same(w, s, w.leader())
}

// makeLeader makes leaders step down until the given scheduler leads.
func (w *world) makeLeader(s *scheduler) {
	w.Helper()
	for range w.schedulers {
		leader := w.leader()
		if leader == s {
			return
		}
		w.awaitStandby(s)
		w.stepDown(leader)
	}
	require.Same(w, s, w.leader())
}

// edit deploys a new spec of a job, and waits until the cron has fired and another run has ended.
func (w *world) edit(reason string) {
	w.Helper()
	deploy := w.put(&api.Spec{Job: idle, Kind: api.KindBatch, Command: "true # " + reason, Resources: small()}).Deploy
	w.awaitDeployed(idle, deploy)
	w.awaitEvents(tick, "run.succeeded", 1)
	w.awaitEvents(sums, "run.succeeded", 2)
}

// awaitEvents waits for a number of further events of a type for a job.
func (w *world) awaitEvents(job, typ string, more int) {
	w.Helper()
	count := func() (n int, err error) {
		return n, w.journal.read(func() error {
			for _, e := range w.journal.events {
				if e.Job == job && e.Type == typ {
					n++
				}
			}
			return nil
		})
	}
	before, err := count()
	require.NoError(w, err)
	eventually(w.T, fmt.Sprintf("%d more of %s are told of %s", more, typ, job), func() error {
		n, err := count()
		if err == nil && n < before+more {
			err = fmt.Errorf("there were %d, and are %d", before, n)
		}
		return err
	})
}

// compact writes until the journal is compacted.
func (w *world) compact() {
	w.Helper()
	compacted := func() bool {
		manifest, _, err := w.journal.conn.Get(w.journal.chroot + "/manifest")
		require.NoError(w, err)
		return strings.Contains(string(manifest), `"index"`)
	}
	require.False(w, compacted(), "there is a snapshot already")
	filling := map[string]string{}
	for n := range 50 {
		filling[fmt.Sprintf("filling-%d", n)] = strings.Repeat("x", 1000)
	}
	for n := 0; !compacted(); n++ {
		require.Less(w, n, 400, "the journal is not compacted")
		w.put(&api.Spec{
			Job:       idle,
			Kind:      api.KindBatch,
			Command:   fmt.Sprint("true # ", n, strings.Repeat("x", 60_000)),
			Labels:    filling,
			Resources: small(),
		})
	}
}

// checkRewritten returns nil if a leader of a version has written each type of record that has the next
// version's field.
func (w *world) checkRewritten(version string) error {
	missing := map[string]bool{
		record.PrefixJob:    true,
		record.PrefixRun:    true,
		record.PrefixTask:   true,
		record.KeyCluster:   true,
		record.PrefixDeploy: true,
	}
	if version != "next" {
		delete(missing, record.PrefixDeploy) // deploys that have ended are no longer written
	}
	for key, versions := range w.journal.history {
		for _, v := range versions {
			if v.record != nil && v.epoch.version == version && unknownText(v) != "" {
				prefix, _, some := strings.Cut(key, "/")
				if some {
					prefix += "/"
				}
				delete(missing, prefix)
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("no leader of version %s has written %v with the new field", version, missing)
	}
	return nil
}

// checkPreserved checks that the new field of a record and records of unknown types never change once they are
// written.
func (w *world) checkPreserved() error {
	for key, versions := range w.journal.history {
		had := ""
		for _, v := range versions {
			if v.value == nil || key == noveltyKey {
				continue
			}
			unknown := unknownText(v)
			if had != "" && unknown != had {
				return violationf("%s: entry %d, by version %s, has %q in the field that had %q",
					key, v.index, v.epoch.version, unknown, had)
			}
			had = unknown
		}
	}
	elections := uint64(0)
	for _, e := range w.journal.epochs {
		if e.version == "next" {
			elections++
		}
	}
	versions := w.journal.history[noveltyKey]
	if len(versions) == 0 {
		return errors.New("the next version has written no record of its own")
	}
	_, _, n := protowire.ConsumeTag(versions[len(versions)-1].value)
	if counted, _ := protowire.ConsumeVarint(versions[len(versions)-1].value[n:]); counted != elections {
		return violationf("the next version has counted %d of its elections, which were %d", counted, elections)
	}
	return nil
}

// unknownText returns the text of the field that this version does not know.
func unknownText(v version) string {
	if v.record == nil {
		return ""
	}
	for rest := []byte(v.record.ProtoReflect().GetUnknown()); len(rest) > 0; {
		number, typ, n := protowire.ConsumeTag(rest)
		if n < 0 {
			return ""
		}
		size := protowire.ConsumeFieldValue(number, typ, rest[n:])
		if size < 0 {
			return ""
		}
		if number == novelty {
			text, _ := protowire.ConsumeBytes(rest[n:])
			return string(text)
		}
		rest = rest[n+size:]
	}
	return ""
}
