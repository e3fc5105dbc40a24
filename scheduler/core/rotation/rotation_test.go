package rotation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const db = "web/db"

func deploy(number, origin uint32, spec string, version uint32) *record.Deploy {
	return &record.Deploy{
		Number: number, Origin: origin, Digest: spec, State: succeeded, Secrets: map[string]uint32{db: version},
	}
}

func TestVersions(t *testing.T) {
	t.Parallel()
	a, b, rotated := deploy(1, 0, "a", 1), deploy(2, 0, "b", 1), deploy(3, 2, "b", 2)
	failed, undone := Rejections{}.Reject(rotated, b, false), Rejections{}.Reject(rotated, b, true)
	type versions struct{ rollback, bounce, spec uint32 }
	for _, tt := range []struct {
		name              string
		current, to       *record.Deploy
		rejected          Rejections
		newest, changedIn uint32
		want              versions
		isDue             bool
	}{
		{"a new version", b, a, nil, 2, 2, versions{2, 2, 2}, true},
		{"older code", rotated, a, nil, 2, 2, versions{2, 2, 2}, false},
		{"the same rollback again", deploy(4, 0, "a", 2), a, nil, 2, 2, versions{2, 2, 2}, false},
		{"undoing", rotated, b, nil, 2, 2, versions{1, 2, 2}, false},
		{"failed", b, a, failed, 2, 2, versions{1, 1, 2}, false},
		{"undone", deploy(4, 2, "b", 1), a, undone, 2, 2, versions{1, 1, 1}, false},
		{"trying again", b, rotated, failed, 2, 2, versions{2, 1, 2}, false},
		{"failed, then another field", b, a, failed, 3, 2, versions{1, 1, 3}, false},
		{"undone, then corrected", b, a, undone, 3, 3, versions{3, 3, 3}, true},
		{"accepted later", rotated, a, failed.Accept(rotated, []*record.Deploy{a}), 2, 2, versions{2, 2, 2}, false},
	} {
		j := Job{Current: tt.current, Rejected: tt.rejected, Exists: func(string, uint32) bool { return true }}
		s := []Secret{{Name: db, Newest: tt.newest, ChangedIn: tt.changedIn}}
		got := versions{j.ForRollback(tt.to, s)[0].Version, j.ForRedeploy(s)[0].Version, j.ForSpec(s)[0].Version}
		require.Equal(t, tt.want, got, tt.name)
		require.Equal(t, tt.isDue, j.IsDue(s[0]), tt.name)
	}
}

func TestVersions_OfAStageThatFailed(t *testing.T) {
	t.Parallel()
	stable, own := deploy(1, 0, "a", 7), &record.Deploy{Number: 2, Secrets: map[string]uint32{"web/prod/db": 1}}
	exists, secrets := true, []Secret{{Name: "web/prod/db", Newest: 1, ChangedIn: 1}}
	j := Job{Current: stable, Rejected: Rejections{}.Reject(own, stable, false),
		Exists: func(string, uint32) bool { return exists }}
	require.Equal(t, stable.Secrets, j.ForRedeploy(secrets).Pins())
	exists = false
	require.Contains(t, j.ForRedeploy(secrets).Warnings()[0], "the one before is gone")
}

func TestIsStopped(t *testing.T) {
	t.Parallel()
	const failed, cancelled = record.DeployState_DEPLOY_STATE_FAILED, record.DeployState_DEPLOY_STATE_CANCELLED
	stable := deploy(1, 0, "a", 1)
	for name, tt := range map[string]struct {
		current, stable *record.Deploy
		want            bool
	}{
		"succeeded":                {stable, stable, false},
		"a failed spec":            {&record.Deploy{Digest: "b", State: failed}, stable, true},
		"a failed secret":          {&record.Deploy{Digest: "a", State: failed}, stable, false},
		"a failed first deploy":    {&record.Deploy{State: failed}, nil, false},
		"a cancelled first deploy": {&record.Deploy{State: cancelled, EndedBy: "ann"}, nil, true},
	} {
		require.Equal(t, tt.want, IsStopped(tt.current, tt.stable), name)
	}
}
