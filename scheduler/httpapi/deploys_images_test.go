package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// inImage returns the spec of a service in an image.
func inImage(image, rest string) string {
	return fmt.Sprintf(
		`{"kind":"service","image":%q,"resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"1ms"}%s}`,
		image, rest)
}

// imageOf returns the image of a job's current deploy.
func (w *world) imageOf(job string) string {
	w.Helper()
	return read[api.Job](w, "/v1/jobs/"+job).Spec.Image
}

func TestImage_IsPinnedByADeploy(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	img := registrytest.Image{Entrypoint: []string{"/bin/app"}, User: "app"}
	image, digest := r.Push("site:1", img)
	require.Equal(t, api.PlanCreate, w.plan(shop, inImage(image, "")).Action)
	require.True(t, w.put(shop, inImage(image, "")).Changed)
	require.Equal(t, image+"@"+digest, w.imageOf(shop))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	var config api.ImageConfig
	require.NoError(t, json.Unmarshal(w.engine.View().Deploy(shop, 1).Image, &config))
	require.Equal(t, api.ImageConfig{Entrypoint: []string{"/bin/app"}, User: "app",
		Containerizers: []api.Containerizer{"mesos", "docker"}}, config)
	require.Equal(t, api.PlanNone, w.plan(shop, inImage(image, "")).Action)
	require.False(t, w.put(shop, inImage(image, "")).Changed, "the same tag and digest")

	img.User = "root"
	_, moved := r.Push("site:1", img)
	wantText := image + " is another image than in deploy 1: the tag now has another digest"
	p := w.plan(shop, inImage(image, ""))
	require.Equal(t,
		[]api.SpecChange{{Field: "image", Old: image + "@" + digest, New: image + "@" + moved, Restart: true}},
		p.Changes)
	require.Contains(t, p.Warnings, wantText)
	written := w.deploy(shop, inImage(image, ""))
	require.EqualValues(t, 2, written.Number)
	require.Contains(t, written.Warnings, wantText)
	require.Equal(t, image+"@"+moved, w.imageOf(shop))
}

func TestImage_UnusableIsRejectedWithLocation(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, _ := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}, Architecture: "mips"})
	spec := inImage(image, "")
	for location, a := range map[string]response{
		"body.image":      w.do("PUT", "/v1/jobs/"+shop, spec),
		"body.spec.image": w.do("POST", "/v1/jobs/"+shop+"/deploys", `{"spec":`+spec+`}`),
		"body.specs[1].image": w.do("POST", "/v1/deploy-groups",
			`{"specs":[{"job":"web/prod/a",`+service[1:]+`,{"job":"web/prod/b",`+spec[1:]+`]}`),
	} {
		p := a.problem(http.StatusUnprocessableEntity)
		require.Len(t, p.Errors, 1, location)
		require.Equal(t, location, p.Errors[0].Location)
		require.Equal(t, image, p.Errors[0].Value)
		require.Contains(t, p.Errors[0].Message, "is for linux/mips")
	}
	require.Equal(t, w.do("PUT", "/v1/jobs/"+shop, spec).body, w.do("POST", "/v1/jobs/"+shop+"/plan", spec).body)
	p := w.do("POST", "/v1/deploy-groups", `{"specs":[{"job":"web/prod/a",`+spec[1:]+`,{"job":"web/prod/b",`+
		inImage(r.Address+"/none", "")[1:]+`]}`).problem(http.StatusUnprocessableEntity)
	require.Len(t, p.Errors, 2, "all errors are reported together")
	require.Nil(t, w.engine.View().Job("web/prod/a"), "a group changes nothing if one of its images is refused")
}

func TestImage_WhileTheRegistryIsDown(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	storage := begin(t)
	r := registrytest.Start(t)
	image, _ := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	storage.do("PUT", "/v1/jobs/"+shop, inImage(image, ""), "Idempotency-Key: once")
	storage.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	pinned := storage.imageOf(shop)
	r.Intercept(registrytest.HangUp)

	w := storage.restart() // knows only what is in the journal
	p := w.do("PUT", "/v1/jobs/"+shop, inImage(image, `,"env":{"A":"1"}`)).problem(http.StatusServiceUnavailable)
	require.Equal(t, "urn:perigee:registry", p.Type)
	require.Contains(t, p.Detail, r.Address)
	require.Contains(t, p.Detail, "nothing was changed. Try again later, or write the image that the job has: "+pinned)
	require.True(t, w.put(shop, inImage(pinned, `,"env":{"A":"1"}`)).Changed, "the digest is known")
	require.Equal(t, pinned, w.imageOf(shop))
	a := w.do("PUT", "/v1/jobs/"+shop, inImage(image, ""), "Idempotency-Key: once")
	require.Equal(t, "true", a.header.Get("Idempotency-Replayed"), a.body)
	down := inImage(testport.Closed(t)+"/site:1", "")
	w.do("PUT", "/v1/jobs/"+shop, down).problem(http.StatusServiceUnavailable)
	w.do("POST", "/v1/deploy-groups", `{"specs":[{"job":"web/prod/a",`+service[1:]+`,{"job":"web/prod/b",`+down[1:]+
		`]}`).problem(http.StatusServiceUnavailable)
}

// A rollback to a deploy whose image is gone is rejected before anything is changed.
func TestImage_IsCheckedBeforeRollback(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, _ := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	w.deploy(shop, inImage(image, ""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	old := w.imageOf(shop)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)

	r.Intercept(http.NotFound)
	p := w.do("POST", "/v1/jobs/"+shop+"/rollback", ``).problem(http.StatusConflict)
	require.Equal(t, "urn:perigee:artifact", p.Type)
	require.Equal(t, "deploy 1 of "+shop+" can't be rolled back to: image "+old+
		" is gone: its registry returned 404; nothing was changed. To skip this check, set unchecked", p.Detail)
	require.Equal(t, "spec.image", p.Errors[0].Location)
	r.Intercept(registrytest.HangUp)
	a := w.do("POST", "/v1/jobs/"+shop+"/rollback", ``)
	require.Contains(t, a.body, "cannot be checked: its registry cannot be queried")
	require.Equal(t, http.StatusCreated, a.status, a.body)
	require.Equal(t, old, w.imageOf(shop))
	require.Equal(t, w.engine.View().Deploy(shop, 1).Image, w.engine.View().Deploy(shop, 3).Image,
		"its settings came from the journal")
}

func TestImage_OfAGroup(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, digest := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	a := w.do("POST", "/v1/deploy-groups",
		`{"specs":[{"job":"web/prod/a",`+service[1:]+`,{"job":"web/prod/b",`+inImage(image, "")[1:]+`]}`)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	w.eventually("both jobs are deployed", func() bool { return w.engine.View().Job("web/prod/b") != nil })
	require.Equal(t, image+"@"+digest, w.imageOf("web/prod/b"))
	require.JSONEq(t, `{"entrypoint":["/bin/app"],"containerizers":["mesos","docker"]}`,
		string(w.engine.View().Deploy("web/prod/b", 1).Image))
	require.Empty(t, w.engine.View().Deploy("web/prod/a", 1).Image)
}

// The images of sidecars and hooks are pinned like the job's, and with it.
func TestImage_OfSidecarsAndHooks(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, digest := r.Push("proxy:1", registrytest.Image{Entrypoint: []string{"/bin/proxy"}, User: "proxy"})
	own, _ := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	with := func(hook string) string {
		return fmt.Sprintf(
			`"sidecars":[{"name":"proxy","image":%q}],"after":[{"name":"collect","image":%q,"command":"x"}]`,
			image, hook)
	}
	for job, spec := range map[string]string{
		shop: site(with(image)), "web/prod/inside": inImage(own, ","+with(image)),
	} {
		w.deploy(job, spec)
		w.awaitDeployEnd(job, 1, api.DeploySucceeded)
		got := read[api.Job](w, "/v1/jobs/"+job).Spec
		require.Equal(t, image+"@"+digest, got.Sidecars[0].Image)
		require.Equal(t, image+"@"+digest, got.After[0].Image)
		var config api.ImageConfig
		require.NoError(t, json.Unmarshal(w.engine.View().Deploy(job, 1).Image, &config))
		require.Equal(t, &api.ImageConfig{Entrypoint: []string{"/bin/proxy"}, User: "proxy"}, config.Processes["proxy"])
		require.Equal(t, config.Processes["proxy"], config.Processes["collect"])
		require.Equal(t, job != shop, config.Entrypoint != nil, "the job's own image")
		require.Equal(t, api.PlanNone, w.plan(job, spec).Action)
	}

	p := w.do("PUT", "/v1/jobs/"+shop, site(with(r.Address+"/none:1"))).problem(http.StatusUnprocessableEntity)
	require.Equal(t, "body.after[0].image", p.Errors[0].Location)

	current := read[api.Job](w, "/v1/jobs/"+shop).Spec.Sidecars[0].Image
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
	r.Intercept(http.NotFound)
	p = w.do("POST", "/v1/jobs/"+shop+"/rollback", ``).problem(http.StatusConflict)
	require.Equal(t, "spec.sidecars[0].image", p.Errors[0].Location)
	r.Intercept(registrytest.HangUp)
	require.True(t, w.put(shop, site(fmt.Sprintf(`"sidecars":[{"name":"proxy","image":%q}]`, current))).Changed,
		"the digest is known")
}
