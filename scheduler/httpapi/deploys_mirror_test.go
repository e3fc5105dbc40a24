package httpapi_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

func withMirror(r *registrytest.Registry) func(*world) {
	return func(w *world) {
		w.options.Mirror = mirror.New(mirror.Options{Prefix: r.Address + "/perigee", Wait: bubble.Timeout,
			Images: registry.New(registry.Options{}), Log: slog.New(slog.DiscardHandler),
			PushLogin: func() registry.Login { return registry.Login{} },
			PullLogin: func(string) registry.Login { return registry.Login{} }})
		w.Cleanup(w.options.Mirror.Close)
	}
}

func zstdImage(content string) registrytest.Image {
	return registrytest.Image{Entrypoint: []string{"/bin/app"}, Files: map[string]string{"a": content}, Zstd: true}
}

func workflowInImage(image string) string {
	return fmt.Sprintf(`{"kind":"workflow","tasks":{"load":{"image":%q,"command":"x",`+
		`"resources":{"cpus":0.1,"memory":"64MiB"}}}}`, image)
}

// requireMirrored requires that a deploy succeeds with copies for exactly these processes.
func (w *world) requireMirrored(job string, number uint32, processes ...string) *api.Deploy {
	w.Helper()
	w.eventually("the deploy exists", func() bool { return w.engine.View().Deploy(job, number) != nil })
	d := w.awaitDeployEnd(job, number, api.DeploySucceeded)
	require.Len(w, d.Mirrors, len(processes))
	for _, process := range processes {
		require.Contains(w, d.Mirrors[process], w.options.Mirror.Prefix+"/team-web@sha256:")
	}
	return d
}

func TestMirror_CopiesEveryImageOfAGroup(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin := registrytest.Start(t)
	w := begin(t, withMirror(registrytest.Start(t)))
	push := func(name string) string { return origin.PushBuilt(name+":1", zstdImage(name).Build(t)) }
	spec := inImage(push("site"), fmt.Sprintf(`,"sidecars":[{"name":"proxy","image":%q}],`+
		`"after":[{"name":"collect","image":%q}]`, push("proxy"), push("collect")))
	a := w.do("POST", "/v1/deploy-groups",
		`{"specs":[{"job":"web/prod/a",`+spec[1:]+`,{"job":"web/prod/b",`+workflowInImage(push("load"))[1:]+`]}`)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	w.requireMirrored("web/prod/a", 1, "main", "proxy", "collect")
	w.requireMirrored("web/prod/b", 1, "load/main")
	require.NotContains(t, string(w.engine.View().Deploy("web/prod/a", 1).Image), "not_for_mesos")
	require.False(t, w.put("web/prod/a", spec).Changed)
	require.Empty(t, w.plan("web/prod/a", spec).Copies)
}

func TestMirror_PlansAndRejectedDeploysCopyNothing(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin, target := registrytest.Start(t), registrytest.Start(t)
	w := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{Signed: []string{"bank/*/*"}}},
		withMirror(target), func(w *world) {
			w.options.Signatures = &signature.Verifier{Options: signature.Options{Images: w.options.Mirror.Images}}
		})
	image, digest := origin.Push("site:1", zstdImage(""))
	p := w.plan(shop, inImage(image, `,"containerizer":"mesos"`))
	require.Empty(t, p.Blocked)
	require.Equal(t, []string{image + "@" + digest}, p.Copies)

	for _, c := range []struct{ job, spec, want string }{
		{"bank/prod/site", inImage(image, ""), "is not signed"},
		{shop, inImage(image, `,"volumes":[{"host":"/srv","path":"/srv"}]`), "volumes"},
		{shop, inImage(target.Address+"/perigee/team-bank:any", ""), "is in the mirror, which jobs may not name"},
	} {
		require.Contains(t,
			w.do("PUT", "/v1/jobs/"+c.job, c.spec).problem(http.StatusUnprocessableEntity).Detail, c.want)
	}
	require.NotRegexp(t, "POST|PUT|manifests/any", strings.Join(target.TakeRequests(), " "))
}

func TestMirror_FailuresChangeNothing(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin, target, built := registrytest.Start(t), registrytest.Start(t), zstdImage("genuine").Build(t)
	w, spec := begin(t, withMirror(target)), inImage(origin.PushBuilt("site:1", built), "")
	origin.ReplaceLayer(built, zstdImage("other").Build(t))
	p := w.do("PUT", "/v1/jobs/"+shop, spec).problem(http.StatusConflict)
	require.Equal(t, "urn:perigee:mirror", p.Type)
	require.Regexp(t, "site:1@.* does not match its digest: .*push it again. Nothing was changed", p.Detail)
	target.Intercept(registrytest.HangUp)
	require.Contains(t, w.do("PUT", "/v1/jobs/"+shop, spec).problem(http.StatusServiceUnavailable).Detail, "the mirror")
	require.Nil(t, w.engine.View().Job(shop))
}

func TestMirror_ASlowCopyOutlivesItsRequests(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin, target := registrytest.Start(t), registrytest.Start(t)
	w := begin(t, withMirror(target), func(w *world) { w.options.Mirror.Wait = time.Millisecond })
	spec, held := inImage(origin.PushBuilt("site:1", zstdImage("").Build(t)), ""), make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	target.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			<-held
		}
		target.Forward(w, r)
	})
	p := w.do("PUT", "/v1/jobs/"+shop, spec, "Idempotency-Key: once").problem(http.StatusServiceUnavailable)
	require.Equal(t, "urn:perigee:copying", p.Type)
	require.Contains(t, p.Detail, "repeat the request")
	require.Nil(t, w.engine.View().Job(shop))

	c, err := client.New(w.url, client.WithPatience(0), client.WithCopyProgress(func(all []api.CopyProgress) bool {
		if p := all[0]; p.TotalLayers == 1 && p.Layers == 0 && p.Bytes == p.TotalBytes {
			release()
		}
		return true
	}))
	require.NoError(t, err)
	_, err = c.StartDeploy(ctx, &api.DeployRequest{Spec: specOf(shop, spec)},
		client.WriteOptions{IdempotencyKey: "once"})
	require.NoError(t, err)
	w.requireMirrored(shop, 1, "main")
}

func TestMirror_ReplacesAnOriginalThatIsGone(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	origin, target, index := registrytest.Start(t), registrytest.Start(t), registrytest.Index(t, zstdImage(""))
	digest, err := index.Digest()
	require.NoError(t, err)
	w, byIndex := begin(t, withMirror(target)), origin.PushBuilt("site:1", index)+"@"+digest.String()
	w.deploy(shop, inImage(byIndex, ""))
	w.requireMirrored(shop, 1, "main")
	origin.Intercept(http.NotFound)
	origin.TakeRequests()

	w = w.restart(withMirror(target))
	w.deploy(shop, inImage(byIndex, `,"env":{"A":"1"}`))
	w.requireMirrored(shop, 2, "main")
	a := w.do("POST", "/v1/jobs/"+shop+"/rollback", "")
	require.Equal(t, http.StatusCreated, a.status, a.body)
	w.requireMirrored(shop, 3, "main")
	require.Empty(t, origin.TakeRequests())

	target.Intercept(http.NotFound)
	require.Regexp(t, "team-web@.* is gone",
		w.do("POST", "/v1/jobs/"+shop+"/rollback", `{"to":2}`).problem(http.StatusConflict).Detail)
	target.Intercept(registrytest.HangUp)
	require.True(t, w.put(shop, inImage(w.imageOf(shop), `,"instances":2`)).Changed)
}

// A mirror is set, changed and removed.
func TestMirror_TheNextDeployMovesAJob(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	const flow = "web/prod/flow"
	w, origin := begin(t), registrytest.Start(t)
	image, digest := origin.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	specs := map[string]string{shop: inImage(image+"@"+digest, ""), flow: workflowInImage(image + "@" + digest)}
	for job, spec := range specs {
		w.deploy(job, spec)
		w.requireMirrored(job, 1)
	}
	for i, setting := range []func(*world){withMirror(origin), withMirror(registrytest.Start(t)), func(*world) {}} {
		w = w.restart(setting)
		for job, processes := range map[string][]string{shop: {"main"}, flow: {"load/main"}} {
			p := w.plan(job, specs[job])
			require.Equal(t, api.PlanDeploy, p.Action)
			require.Contains(t, p.Changes[0].Field, "image (pulled from)")
			w.do("POST", "/v1/holds", `{"work":["deploys"],"reason":"test"}`)
			w.do("PUT", "/v1/jobs/"+job, specs[job]).problem(http.StatusConflict)
			w.do("DELETE", "/v1/holds/deploys", "")
			w.deploy(job, specs[job])
			if w.options.Mirror == nil {
				processes = nil
			}
			require.NotEqual(t, api.DeployInPlace, w.requireMirrored(job, uint32(i+2), processes...).Kind)
			require.False(t, w.put(job, specs[job]).Changed)
		}
	}
	w = w.restart(withMirror(origin))
	w.deploy(shop, site(""))
	w.requireMirrored(shop, 5)
	require.Contains(t, w.do("POST", "/v1/jobs/"+shop+"/rollback", "").body, "deploy 4 is from before the mirror")
}

// BenchmarkMirroredDeploy measures a deploy of an image with 20 layers that the mirror already has: of the same image,
// and of a new one.
func BenchmarkMirroredDeploy(b *testing.B) {
	origin, base := registrytest.Start(b), registrytest.Image{}.Build(b)
	for range 19 {
		layer, err := random.Layer(1<<20, types.DockerLayer)
		require.NoError(b, err)
		base, err = mutate.AppendLayers(base, layer)
		require.NoError(b, err)
	}
	version := 0
	measure := func(isNew bool, settings ...func(*world)) func(*testing.B) {
		return func(b *testing.B) {
			w, image := begin(b, settings...), origin.PushBuilt("site:1", base)
			const spec = `{"kind":"batch","image":%q,"command":"run %d","resources":{"cpus":0.1,"memory":"64MiB"}}`
			w.deploy(shop, fmt.Sprintf(spec, image, version))
			for b.Loop() {
				if version++; isNew {
					b.StopTimer()
					next, err := mutate.Config(base, v1.Config{Env: []string{fmt.Sprint("V=", version)}})
					require.NoError(b, err)
					origin.PushBuilt("site:1", next)
					b.StartTimer()
				}
				w.deploy(shop, fmt.Sprintf(spec, image, version))
			}
		}
	}
	mirrored := withMirror(registrytest.Start(b))
	b.Run("same/direct", measure(false))
	b.Run("same/mirror", measure(false, mirrored))
	b.Run("new/direct", measure(true))
	b.Run("new/mirror", measure(true, mirrored))
}
