package httpapi_test

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// listVolumes makes the master list an agent with a volume of 1 GiB for each job, and returns their IDs.
func (w *world) listVolumes(jobs ...string) []string { return w.listVolumesAt("", jobs...) }

// listVolumesAt is like listVolumes, for a mount disk.
func (w *world) listVolumesAt(mount string, jobs ...string) (ids []string) {
	w.Helper()
	created, storage := w.engine.View().Cluster().CreatedAt, new(placement.Storage)
	for i, job := range jobs {
		ids = append(ids, fmt.Sprintf("i0-%06d", i+1))
		storage.Reserved = append(storage.Reserved, placement.LabeledReservation{
			Label: placement.VolumeLabel{
				Cluster: strconv.FormatInt(created, 36), ID: ids[i], Job: job, Name: "data", CreatedAt: created,
			},
			Reservation: placement.Reservation{Size: 1024_000, Mount: mount},
		})
	}
	w.deliver(core.Agents{Agents: []placement.Agent{{ID: "s1", Host: "storage-1",
		Active: true, Total: placement.Amounts{CPUs: 1000, Memory: 1e7, Disk: 1e8}, Storage: storage}}})
	require.NotNil(w, w.engine.View().Volume(ids[0]), "they are adopted")
	return ids
}

func TestVolumes_AreHiddenFromOtherTeams_AndRemovedOnlyWithConfirmation(t *testing.T) {
	bubble.Run(t, testVolumes_AreHiddenFromOtherTeams_AndRemovedOnlyWithConfirmation)
}
func testVolumes_AreHiddenFromOtherTeams_AndRemovedOnlyWithConfirmation(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	ids := w.listVolumes("shop/prod/db", "web/prod/db")
	header := w.token("operator", "shop")
	shop := w.clientWith(header)
	page, err := shop.Volumes(ctx, client.VolumeFilter{Limit: 1})
	require.NoError(t, err)
	require.Empty(t, page.Next)
	require.Equal(t, "volume data of shop/prod/db/0 (1GiB on storage-1)", page.Items[0].Describe())
	require.Equal(t, api.VolumeOrphaned, page.Items[0].State)
	require.Contains(t, w.do("GET", "/v1/quotas/shop", "", header).body, `"1GiB"`)

	_, err = shop.RemoveVolume(ctx, ids[1], "web/prod/db", client.WriteOptions{})
	require.ErrorContains(t, err, "there is no volume")
	w.do("DELETE", "/v1/volumes/"+ids[0], "", header).problem(http.StatusUnprocessableEntity)
	w.do("DELETE", "/v1/volumes/"+ids[0]+"?confirm=shop/prod/db&force=true", "", header).problem(http.StatusForbidden)
	require.False(t, w.engine.View().Volume(ids[0]).IsLeaving())
	_, err = shop.RemoveVolume(ctx, ids[0], "shop/prod/db", client.WriteOptions{})
	require.NoError(t, err)
	require.True(t, w.engine.View().Volume(ids[0]).IsLeaving())
}

func TestVolumes_MountDisksAreErasedByForceOnlyByOperatorsOfAllTeams(t *testing.T) {
	bubble.Run(t, testVolumes_MountDisksAreErasedByForceOnlyByOperatorsOfAllTeams)
}
func testVolumes_MountDisksAreErasedByForceOnlyByOperatorsOfAllTeams(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	id := w.listVolumesAt("/mnt/a", "shop/prod/db")[0]
	path := "/v1/volumes/" + id + "?confirm=shop/prod/db&force=true"
	p := w.do("DELETE", path, "", w.token("admin", "shop")).problem(http.StatusForbidden)
	require.Contains(t, p.Detail, "whichever one is mounted")
	require.False(t, w.engine.View().Volume(id).IsLeaving())
	w.must("DELETE", path, "", w.token("operator", "*"))
	require.True(t, w.engine.View().Volume(id).IsLeaving())
}

func TestExecVolume_HasTheRulesOfExec_AndNoListedJob(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		ids := w.listVolumes("shop/prod/db", "shop/test/db")
		prod, test := "/v1/volumes/"+ids[0]+"/exec", "/v1/volumes/"+ids[1]+"/exec"
		deployer, operator := w.token("deployer", "shop"), w.token("operator", "shop")
		const command = `{"command":["ls"]}`
		w.do("POST", prod, command, deployer).problem(http.StatusForbidden)
		require.Contains(t, w.do("POST", prod, command, operator).body, "the audit log needs one")
		w.do("POST", test, command, w.token("operator", "web")).problem(http.StatusNotFound)
		w.must("POST", test, command, deployer)
		require.NotContains(t, w.do("GET", "/v1/jobs", "", deployer).body, "volume--")

		c := w.clientWith(operator)
		_, err := c.ExecVolume(ctx, ids[0], api.VolumeExec{Command: []string{"ls"}, Reason: "look"},
			client.ExecStreams{})
		require.ErrorContains(t, err, "not launched within 2m")
	})
}
