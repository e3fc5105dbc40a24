package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	jobWithArtifact = "web/prod/site"
	roomForAll      = "offer a1 cpus=64 mem=65536"
)

func putWithArtifact(kind, fields string) string {
	return fmt.Sprintf(`put {"job":%q,"kind":%q,"artifacts":[{"uri":"file:///app"}]%s}`,
		jobWithArtifact, kind, fields)
}

// defaultsWorld has a job that an earlier release has deployed.
type defaultsWorld struct {
	*world
	launched []api.Definition
}

func newDefaultsWorld(t *testing.T, put string) *defaultsWorld {
	return upgradeAfter(t, put, roomForAll, "serve "+jobWithArtifact, "wait 1m")
}

// upgradeAfter plays commands as an earlier release.
func upgradeAfter(t *testing.T, commands ...string) *defaultsWorld {
	w := &defaultsWorld{world: newWorld(t)}
	w.play("lead")
	w.play(commands...)
	for _, rec := range w.records {
		switch rec := rec.(type) {
		case *record.Deploy:
			rec.Defaults = uint32(api.FirstDefaults)
		case *record.Group:
			for _, m := range rec.Members {
				m.Defaults = uint32(api.FirstDefaults)
			}
		}
	}
	w.seen = func(r Ready) {
		for _, call := range r.Calls {
			accept, _ := call.(Accept)
			for _, l := range accept.Launches {
				var d api.Definition
				require.NoError(t, json.Unmarshal(l.Definition, &d))
				w.launched = append(w.launched, d)
			}
		}
	}
	w.play("fail over")
	return w
}

func (w *defaultsWorld) current() *record.Deploy {
	return w.core.jobByKey[jobWithArtifact].target().rec
}

// launchedCopy plays commands that launch one task, and returns its setting of copy.
func (w *defaultsWorld) launchedCopy(commands ...string) *bool {
	w.launched = nil
	w.play(append(commands, roomForAll, "serve "+jobWithArtifact, "wait 1m")...)
	require.Len(w.t, w.launched, 1)
	return w.launched[0].Spec.Artifacts[0].Copy
}

func TestDefaults_StayUntilTasksAreReplacedForAChange(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command string
		deploy  uint32
		kind    record.DeployKind
	}{
		"same spec":     {putWithArtifact("service", ""), 1, record.DeployKind_DEPLOY_KIND_UNSPECIFIED},
		"same meaning":  {putWithArtifact("service", `,"instances":1`), 1, record.DeployKind_DEPLOY_KIND_UNSPECIFIED},
		"change owners": {putWithArtifact("service", `,"owners":["ann"]`), 2, record.DeployKind_DEPLOY_KIND_IN_PLACE},
	} {
		w := newDefaultsWorld(t, putWithArtifact("service", ""))
		require.NotContains(t, w.play(c.command, roomForAll, "wait 1m"), "KILL", name)
		require.Empty(t, w.launched, name)
		require.Equal(t, c.deploy, w.current().Number, name)
		require.Equal(t, c.kind, w.current().Kind, name)
		require.Nil(t, w.launchedCopy("bounce "+jobWithArtifact), name)
	}
}

func TestDefaults_ComeWithAChangeAndGoWithItsRollback(t *testing.T) {
	t.Parallel()
	w := newDefaultsWorld(t, putWithArtifact("service", ""))
	require.Equal(t, new(true), w.launchedCopy(putWithArtifact("service", `,"env":{"V":"2"}`)))
	w.play("update abcd-000001 KILLED", "wait 1m", "fail over")
	require.Equal(t, api.CurrentDefaults, w.current().Edition())
	require.Nil(t, w.launchedCopy("rollback "+jobWithArtifact))
	require.Equal(t, api.FirstDefaults, w.current().Edition())
}

func TestDefaults_ReachUnchangedTasksOfAChangedWorkflow(t *testing.T) {
	t.Parallel()
	const put = `put {"job":"web/prod/site","kind":"workflow","tasks":{"load":{"command":"./load",` +
		`"resources":{"cpus":1,"memory":"1GiB"},"artifacts":[{"uri":"file:///app"}]}}%s}`
	w := newDefaultsWorld(t, fmt.Sprintf(put, ""))
	load := func() *class { return w.core.jobByKey[api.PartKey(jobWithArtifact, "load")].target().class }
	w.play(fmt.Sprintf(put, ""))
	require.Nil(t, load().spec.Artifacts[0].Copy)
	w.play(fmt.Sprintf(put, `,"owners":["ann"]`))
	require.Equal(t, new(true), load().spec.Artifacts[0].Copy)
	w.play("rollback " + jobWithArtifact)
	require.Nil(t, load().spec.Artifacts[0].Copy)
}

func TestDefaults_OfAnEarlierDeployCanBeReached(t *testing.T) {
	t.Parallel()
	original, changed := putWithArtifact("batch", ""), putWithArtifact("batch", `,"env":{"V":"2"}`)
	w := newDefaultsWorld(t, original)
	w.play(changed, original)
	require.Equal(t, api.CurrentDefaults, w.current().Edition())
	w.request(RollBack{Job: jobWithArtifact, To: 1})
	require.Equal(t, api.FirstDefaults, w.current().Edition())
}

func TestDefaults_StayWithTheStableSpecDuringAChange(t *testing.T) {
	t.Parallel()
	original := putWithArtifact("service", "")
	w := newDefaultsWorld(t, original)
	w.play(putWithArtifact("service", `,"env":{"V":"2"}`))
	w.request(PutJob{Job: w.job([]byte(strings.TrimPrefix(original, "put "))), Supersede: true})
	require.EqualValues(t, 3, w.current().Number)
	require.Equal(t, api.FirstDefaults, w.current().Edition())
}

func TestDefaults_OfAGroupAreThoseOfItsSubmission(t *testing.T) {
	t.Parallel()
	second := strings.TrimPrefix(putWithArtifact("batch", ""), "put ")
	w := upgradeAfter(t, `group {"job":"web/prod/db","kind":"service"} `+second)
	require.Nil(t, w.core.jobByKey[jobWithArtifact], "it waits for its turn")
	w.play(roomForAll, "serve web/prod/db", "wait 1m")
	require.Equal(t, api.FirstDefaults, w.current().Edition())
}
