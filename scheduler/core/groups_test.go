package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	firstMember = "shop/prod/api"
	lastMember  = "shop/prod/site"
	fitsNoAgent = `"constraints":["rack = none"]`
)

func groupOf(members ...PutJob) (op PutGroup) {
	for _, m := range members {
		op.Jobs = append(op.Jobs, m.Job)
	}
	return op
}

func (c *cluster) lastGroup() (last *record.Group) {
	for _, key := range sortedKeys(c.records) {
		if g, ok := c.records[key].(*record.Group); ok {
			last = g
		}
	}
	return last
}

func TestGroup_ReturnsAJobWhoseFirstDeployHadFailed(t *testing.T) {
	for name, fields := range map[string][]string{"another job fails": nil, "it fails itself": {fitsNoAgent}} {
		c := newCluster(t, 1)
		c.submit(HoldAgents{Hosts: []string{"a0", "a1"}, Until: c.now + 11*minute})
		c.submit(c.service(firstMember, 1))
		c.pass(12 * minute)
		before := c.latestOf(firstMember)
		require.Equal(t, deployFailed, before.State)

		c.submit(groupOf(c.service(firstMember, 2, fields...), c.service(lastMember, 1, fitsNoAgent)))
		c.pass(15 * minute)
		require.Equal(t, deployRolledBack, c.lastGroup().State, name)
		require.Equal(t, before.Digest, c.latestOf(firstMember).Digest, name)
		require.Len(t, c.ready(firstMember), 1, name)
		require.NotContains(t, c.records, record.JobKey(lastMember), name)
	}
}

func TestGroup_MovesInstancesWithinAQuota(t *testing.T) {
	c := newStorageCluster(t, 1)
	file := func(first, last int) PutGroup {
		return groupOf(c.service(firstMember, 1, fmt.Sprint(`"instances":`, first)),
			c.service(lastMember, 1, fmt.Sprint(`"instances":`, last)))
	}
	c.must(SetQuota{Team: "shop", Production: &record.Allowance{Cpus: new(int64(4000))}})
	c.must(file(3, 1))
	require.Contains(t, c.try(file(1, 4)), "quota")
	c.must(file(1, 3))
	require.Equal(t, deploySucceeded, c.lastGroup().State)
	require.Len(t, c.ready(lastMember), 3)
}

// forgetIntents fails over from a release that has none.
func (c *storageCluster) forgetIntents() {
	for _, r := range c.records {
		switch r := r.(type) {
		case *record.Job:
			r.Intent = nil
		case *record.Group:
			for _, m := range r.Members {
				m.BasedOn, m.SupersededBy, m.Digest, m.Created, m.Unchanged = 0, "", "", false, false
			}
		}
	}
	c.migrate()
	c.failOver()
}

func TestGroup_OfAnEarlierRelease(t *testing.T) {
	for want, finish := range map[record.DeployState]func(*storageCluster){
		deploySucceeded: (*storageCluster).forgetIntents,
		deploySuperseded: func(c *storageCluster) {
			c.must(c.service(lastMember, 3))
			c.forgetIntents()
		},
		deployRolledBack: func(c *storageCluster) {
			c.forgetIntents()
			c.must(CancelGroup{ID: c.lastGroup().Id})
		},
	} {
		c := newStorageCluster(t, 1)
		c.must(groupOf(c.put("service", firstMember, 1, `"ready":{"after":"1m"}`), c.service(lastMember, 2)))
		finish(c)
		c.run(120)
		require.Equal(t, want, c.lastGroup().State, c.lastGroup().Reason)
		require.Equal(t, want == deployRolledBack, c.core.jobByKey[firstMember] == nil)
	}
}

func TestGroup_RejectsARevisionOfAnotherJob(t *testing.T) {
	c := newStorageCluster(t, 1)
	op := groupOf(c.service(firstMember, 1))
	op.BasedOn = map[string]uint64{lastMember: 1}
	require.Contains(t, c.try(op), "names a job that is not in specs")
}

func TestGroup_DoesNotDowngradeDataAgainstItsPolicy(t *testing.T) {
	const keeps, returns = deployFailed, deployRolledBack
	for _, example := range []struct {
		name, onFailure string
		version         int
		want            record.DeployState
	}{
		{"default", "", 2, keeps},
		{"stop", "stop", 2, keeps},
		{"pause", "pause", 2, keeps},
		{"rollback", "rollback", 2, returns},
		{"only the policy changes", "stop", 1, returns},
	} {
		t.Run(example.name, func(t *testing.T) {
			c := newStorageCluster(t, 3)
			c.must(c.versionOf(1))
			c.run(60)
			before := c.latestOf(database).Digest
			next := c.versionOf(example.version, fmt.Sprintf(`"update":{"on_failure":%q}`, example.onFailure))
			c.must(groupOf(next, c.service(lastMember, 1, fitsNoAgent)))
			c.run(15 * 60)
			require.Equal(t, example.want, c.lastGroup().State, c.lastGroup().Reason)
			require.Equal(t, example.want == returns, c.latestOf(database).Digest == before)
			require.NotContains(t, c.records, record.JobKey(lastMember))
			if example.want == keeps {
				require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(database))
				require.Contains(t, c.lastGroup().Reason, database+" is left unchanged: it has persistent volumes")
			}
		})
	}
}

func TestGroup_DoesNotCancelAnInheritedUpgradeOfData(t *testing.T) {
	c := newStorageCluster(t, 3)
	c.must(c.versionOf(1))
	c.run(60)
	slow := c.put("service", database, 1, `"instances":3,"limits":{"host":1},"volumes":[`+dataVolume+`]`,
		`"env":{"V":"2"},"ready":{"after":"6m"},"update":{"on_failure":"stop"}`)
	c.must(groupOf(c.service(firstMember, 1), slow))
	c.run(30)
	require.Equal(t, deployInProgress, c.latestOf(database).State)
	c.must(groupOf(c.service(firstMember, 1, fitsNoAgent), slow))
	c.run(20 * 60)
	require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(database), c.lastGroup().Reason)
	require.Equal(t, deployFailed, c.lastGroup().State)
}

func TestGroup_DowngradesDataIfItIsCancelled(t *testing.T) {
	c := newStorageCluster(t, 3)
	c.must(c.versionOf(1))
	c.run(60)
	c.must(groupOf(c.versionOf(2, `"update":{"on_failure":"stop"}`), c.service(lastMember, 1, fitsNoAgent)))
	c.run(60)
	c.must(CancelGroup{ID: c.lastGroup().Id})
	c.run(60)
	require.Equal(t, deployRolledBack, c.lastGroup().State, c.lastGroup().Reason)
	require.Equal(t, []uint32{3, 3, 3}, c.servedDeploys(database))
}

func TestGroup_RollsBackWithoutTheConditionsOfTheOldSpec(t *testing.T) {
	const canary = `"strategy":"canary","steps":[{"instances":1,%s}]`
	for name, update := range map[string]string{
		"manual": fmt.Sprintf(canary, `"manual":true`),
		"bake":   fmt.Sprintf(canary, `"bake":"1h"`),
		"gate":   fmt.Sprintf(canary, `"checks":{"gate":{"url":"https://gate.example.com"}}`),
		"pulse":  `"pulse":"1m"`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newStorageCluster(t, 2)
			c.must(c.put("service", firstMember, 1, `"instances":3,"ready":{"after":"50s"},"update":{`+update+`}`))
			c.run(60)
			require.Equal(t, deploySucceeded, c.latestOf(firstMember).State)
			c.must(groupOf(c.service(firstMember, 2, `"instances":3`), c.service(lastMember, 1, fitsNoAgent)))
			c.run(20 * 60)
			require.Equal(t, deployRolledBack, c.lastGroup().State, c.lastGroup().Reason)
			require.Equal(t, []uint32{3, 3, 3}, c.servedDeploys(firstMember))
		})
	}
}
