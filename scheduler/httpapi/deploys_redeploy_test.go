package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

const redeployPath = "/v1/jobs/" + shop + "/redeploy"

func TestRedeploy_KeepsTheScale(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t), newFakeRegistry(t)
		w.put(shop, inImage(r.host+"/site:prod", `,"instances":1`))
		w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
		w.mustCLI("", "scale", shop, "2")
		w.mustCLI("", "scale", shop, "3", "--for", "10m")
		require.Contains(t, w.mustCLI("", "redeploy", shop), "Nothing to change")
		r.set(1, 0)
		require.NotContains(t, w.do("POST", redeployPath, "").body, "temporar")
		w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
		require.EqualValues(t, 3, w.engine.View().Job(shop).Instances)
		bubble.Advance(11 * time.Minute)
		require.EqualValues(t, 2, w.engine.View().Job(shop).Instances)
	})
}

func TestRedeploy_UndoesNoOtherChange(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t), newFakeRegistry(t)
		image := `"image":"` + r.host + `/site:prod"`
		w.put(shop, batchUsing(image))
		basedOn := read[api.Job](w, "/v1/jobs/"+shop).IntentRevision
		w.put(shop, batchUsing(image+`,"env":{"HOTFIX":"1"}`))
		r.set(1, 0)
		w.do("POST", redeployPath, fmt.Sprintf(`{"based_on":%d}`, basedOn)).problem(http.StatusPreconditionFailed)

		w.mesos.setStuck(true)
		w.do("POST", "/v1/deploy-groups",
			`{"specs":[{"job":"web/prod/a",`+service[1:]+`,{"job":"`+shop+`",`+batchUsing(image)[1:]+`]}`)
		require.Contains(t, w.do("POST", redeployPath, "").problem(http.StatusConflict).Detail,
			"a deploy group is changing")
		require.EqualValues(t, 2, w.engine.View().Job(shop).LastDeploy)
	})
}

func TestRedeploy_RejectsAnUnsignedImage(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t), newFakeRegistry(t)
		w.put(shop, batchUsing(`"image":"`+r.host+`/site:prod"`))
		w.stop()
		w = beginWithConfig(t, w.storage, core.Config{Policy: admit.Policy{Signed: []string{"*/*/*"}}}, func(w *world) {
			w.options.Signatures = &signature.Verifier{
				Options: signature.Options{Images: registry.New(registry.Options{})}}
		})
		r.set(1, 0)
		require.Contains(t, w.do("POST", redeployPath, "").problem(http.StatusUnprocessableEntity).Errors[0].Message,
			"sign")
	})
}

func TestRedeploy_RestoresACopyInTheMirror(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin, target := registrytest.Start(t), registrytest.Start(t)
	w := begin(t, withMirror(target))
	image, _ := origin.Push("site:1", zstdImage("a"))
	w.put(shop, workflowInImage(image))
	origin.Intercept(http.NotFound)
	require.Equal(t, &api.SourceReport{Readable: 1}, w.checkSources(), "agents do not need the original")

	origin.Intercept(origin.Forward)
	target.Intercept(registrytest.Start(t).Forward) // an empty one
	require.Equal(t, 1, w.checkSources().Gone)
	require.Contains(t, w.lostSource(shop), "`perigee redeploy ")
	w.mustCLI("", "redeploy", shop)
	require.Equal(t, &api.SourceReport{Readable: 1}, w.checkSources())
}

func TestRedeploy_FailsIfItRepairsNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, s := begin(t).withSourceChecks(), newStore(t)
		w.put(shop, batchUsing(artifacts(s.URL+"/a?Expires=4000000000&Signature=x")))
		bubble.Advance(time.Minute)
		s.setStatus("/a", http.StatusForbidden)
		code, _, errs := w.runCLI("", "redeploy", shop)
		require.Equal(t, 1, code, errs)
		require.Regexp(t, "(?s)deploy it with s3://.*is still gone", errs)
	})
}
