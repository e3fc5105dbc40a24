package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestGroup_KeepsTheSecretsThatItsRollbackNeeds(t *testing.T) {
	const usesSecret = `"secrets":{"DB":{"from":"db#password"}}`
	for name, specs := range map[string]func(*storageCluster) (before, after PutJob){
		"service": func(c *storageCluster) (before, after PutJob) {
			return c.service(firstMember, 1, usesSecret), c.service(firstMember, 1)
		},
		"workflow": func(c *storageCluster) (before, after PutJob) {
			workflow := func(fields string) PutJob {
				task := `{"resources":{"cpus":1,"memory":"1GiB"},` + fields + `}`
				spec := `{"job":"` + firstMember + `","kind":"workflow","tasks":{"load":` + task + `}}`
				return PutJob{Job: c.job([]byte(spec))}
			}
			return workflow(`"command":"old",` + usesSecret), workflow(`"command":"new"`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newStorageCluster(t, 1)
			c.must(SetSecret{Name: "shop/db", Set: map[string]*record.Sealed{"password": {}}})
			before, after := specs(c)
			c.must(before)
			c.must(groupOf(after, c.put("service", lastMember, 1, `"ready":{"after":"2m"}`)))
			c.failOver()
			require.Equal(t, deploySucceeded, c.latestOf(firstMember).State)
			require.Contains(t, c.try(RemoveSecret{Name: "shop/db"}), "still uses the field password")

			c.run(180)
			require.Equal(t, deploySucceeded, c.lastGroup().State)
			c.must(RemoveSecret{Name: "shop/db"})
		})
	}
}

func TestGroup_KeepsTheVolumesThatItsRollbackNeeds(t *testing.T) {
	c := withDatabase(t, 2)
	remove := RemoveVolume{ID: c.volumes()[1].Id}
	scaledDown := c.database(1, 1, dataVolume)
	c.must(groupOf(scaledDown, c.service(lastMember, 1, fitsNoAgent)))
	require.Contains(t, c.try(remove), "is rolled back")
	c.run(12 * 60)
	c.requireVolumes(firstInUse, secondInUse)

	c.must(groupOf(scaledDown, c.service(lastMember, 1)))
	c.must(remove)
}
