package httpapi_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// fakeRegistry has one image in all repositories, and works in fake time. It serves artifacts too.
type fakeRegistry struct {
	url, host string

	mu     sync.Mutex
	build  int            // earlier ones are deleted
	status int            // of all responses, if not 0
	checks map[string]int // requests by method and path, without those for /v2/
}

const statusHangs = -1

func newFakeRegistry(t *testing.T) *fakeRegistry {
	r := &fakeRegistry{checks: map[string]int{}}
	server := bubble.NewServer(r)
	t.Cleanup(server.Close)
	r.url, r.host = server.URL, strings.TrimPrefix(server.URL, "http://")
	return r
}

// set returns and clears the requests so far.
func (r *fakeRegistry) set(build, status int) map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	checks := r.checks
	r.build, r.status, r.checks = build, status, map[string]int{}
	return checks
}

func (r *fakeRegistry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.URL.Path == "/v2/" {
		return
	}
	r.mu.Lock()
	build, status := r.build, r.status
	r.checks[req.Method+" "+req.URL.Path]++
	r.mu.Unlock()
	const docker = "application/vnd.docker."
	digest := func(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }
	config := fmt.Sprintf(`{"os":"linux","architecture":%q,"config":{"Cmd":["v%d"]}}`, runtime.GOARCH, build)
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":"%sdistribution.manifest.v2+json",
		"config":{"mediaType":"%[1]scontainer.image.v1+json","digest":%[2]q,"size":%[3]d},
		"layers":[{"mediaType":"%[1]simage.rootfs.diff.tar.gzip","digest":%[2]q}]}`,
		docker, digest(config), len(config))
	switch name := path.Base(req.URL.Path); {
	case status == statusHangs:
		<-req.Context().Done()
	case status != 0:
		w.Header().Set("Retry-After", "7200")
		w.WriteHeader(status)
	case name == "prod", name == digest(manifest):
		w.Header().Set("Content-Type", docker+"distribution.manifest.v2+json")
		w.Header().Set("Docker-Content-Digest", digest(manifest))
		fmt.Fprint(w, manifest)
	case name == digest(config), path.Ext(name) == ".pex":
		fmt.Fprint(w, config)
	default:
		http.NotFound(w, req)
	}
}

// withSourceChecks runs the routine checks until the world stops.
func (w *world) withSourceChecks() *world {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = w.server.Sources().Run(ctx) }) // never fails
	stop := w.stop
	w.stop = func() { cancel(); running.Wait(); stop() }
	w.Cleanup(w.stop)
	return w
}

func (w *world) lostSource(job string) string {
	for _, a := range read[api.Job](w, "/v1/jobs/"+job).Attention {
		if a.Reason == api.AttentionSourceGone {
			return a.Message
		}
	}
	return ""
}

func (w *world) checkSources() *api.SourceReport {
	report, err := w.CheckSources(ctx, api.SourceCheckRequest{})
	require.NoError(w, err)
	return report
}

func batchUsing(fields string) string {
	return `{"kind":"batch","command":"x","resources":{"cpus":0.1,"memory":"64MiB"},` + fields + `}`
}

const overAnHour = 65 * time.Minute

func TestSources_DeletedDigestsNeedAttention_UntilARedeploy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
		image := r.host + "/site:prod"
		jobs := map[string]string{
			shop:               inImage(image, ""),
			"web/test/flow":    workflowInImage(image),
			"web/test/sidecar": batchUsing(`"sidecars":[{"name":"a","image":"` + image + `"}]`),
			"web/test/hook":    batchUsing(`"after":[{"name":"a","image":"` + image + `"}]`),
		}
		for job, spec := range jobs {
			w.put(job, spec)
		}
		r.set(1, http.StatusBadGateway)
		bubble.Advance(overAnHour)
		require.Empty(t, w.lostSource(shop), "an outage is no loss")
		r.set(1, 0)
		bubble.Advance(overAnHour)
		require.Contains(t, w.reportAttention(time.Minute), "attention.raised source_gone")
		require.Contains(t, w.mustCLI("", "explain", shop), "is gone: its registry returned 404")
		for job := range jobs {
			require.Contains(t, w.lostSource(job), "`perigee redeploy "+job+"`")
			w.mustCLI("", "redeploy", job)
			require.Empty(t, w.lostSource(job))
		}
		require.Equal(t, &api.SourceReport{Readable: 1}, w.checkSources())
	})
}

func TestSources_RememberWhatWasReadable_AcrossAFailover(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const revoked, agentsOnly = "web/test/revoked", "web/test/agents-only"
		w, s := begin(t).withSourceChecks(), newStore(t)
		s.setStatus("/private", http.StatusForbidden)
		w.put(revoked, batchUsing(artifacts(s.URL+"/signed/a?key=hunter2")))
		w.put(agentsOnly, batchUsing(artifacts(s.URL+"/private")))
		bubble.Advance(5 * time.Second)
		require.Contains(t, s.setStatus("/signed/a", http.StatusForbidden), "GET /signed/a bytes=0-0")

		w = w.restart().withSourceChecks()
		bubble.Advance(overAnHour)
		require.Contains(t, w.lostSource(revoked), "/signed/a is refused: its store returned 403")
		require.Empty(t, w.lostSource(agentsOnly))
		s.setStatus("/signed/a", 0)
		bubble.Advance(overAnHour)
		require.Empty(t, w.lostSource(revoked))
	})
}

func TestSources_1800JobsCostOneCheckAnHourForEachSourceAndLogin(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	bubble.Run(t, func(t *testing.T) {
		twoLogins := func(w *world) {
			w.options.Images = registry.New(registry.Options{Transport: http.DefaultTransport,
				Login: func(job, _ string) registry.Login {
					return registry.ParseLogin(api.JobKey(job).Team() + ":x")
				}})
		}
		w, r := begin(t, twoLogins), newFakeRegistry(t)
		for i := range 1800 {
			w.put(fmt.Sprintf("team%d/test/job%d", i%2, i), batchUsing(
				fmt.Sprintf(`"image":"%s/app%d:prod",`, r.host, i%15)+artifacts(fmt.Sprintf("%s/%d.pex", r.url, i%25))))
		}
		w.withSourceChecks()
		bubble.Advance(30 * time.Minute)
		r.set(0, 0)
		w = w.restart(twoLogins).withSourceChecks()
		bubble.Advance(20 * time.Minute)
		require.Empty(t, r.set(0, 0), "a failover repeats no check")
		bubble.Advance(overAnHour)
		checks := r.set(1, 0)
		require.Len(t, checks, 15+25)
		for request, n := range checks {
			require.Regexp(t, `^HEAD (/v2/\S+ 2|\S+pex 1)$`, fmt.Sprint(request, " ", n))
		}
		report := w.checkSources()
		require.Equal(t, []int{30, 100, 1700}, []int{report.Gone, len(report.Problems), report.Omitted})
	})
}

func TestSources_PauseAfter429(t *testing.T) {
	for _, field := range []string{`"image":"HOST/app%d:prod"`, artifacts("http://HOST/%d.pex")} {
		bubble.RunSubtest(t, field[1:6], func(t *testing.T) {
			w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
			for i := range 20 {
				w.put(fmt.Sprint("web/test/job", i),
					batchUsing(fmt.Sprintf(strings.Replace(field, "HOST", r.host, 1), i)))
			}
			bubble.Advance(time.Minute)
			r.set(0, http.StatusTooManyRequests)
			bubble.Advance(175 * time.Minute)
			require.Equal(t, &api.SourceReport{Unknown: 20}, w.checkSources())
			require.LessOrEqual(t, len(r.set(0, 0)), 4, "only the concurrent checks")
			bubble.Advance(15 * time.Minute)
			require.Len(t, r.set(0, 0), 20)
		})
	}
}

func TestSources_ADrainWarnsAndBegins(t *testing.T) {
	for status, want := range map[int]string{0: "`perigee redeploy " + shop, statusHangs: "is still being checked"} {
		bubble.RunSubtest(t, fmt.Sprint(status), func(t *testing.T) {
			r := newFakeRegistry(t) // closed last, since it waits for the check that hangs
			w := begin(t).withSourceChecks()
			w.put(shop, inImage(r.host+"/site:prod", ""))
			w.put("web/test/idle", batchUsing(`"image":"`+r.host+`/idle:prod"`))
			w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
			r.set(1, status)
			requestedAt := time.Now()
			code, _, errs := w.runCLI("", "agent", "drain", "host-1", "--detach")
			require.Zero(t, code, errs)
			require.Contains(t, errs, want)
			require.Equal(t, requestedAt.UnixMilli(), w.engine.View().Hold("host-1").Lead.At)
			require.Len(t, r.set(1, 0), 1, "only the jobs on that agent")
		})
	}
}

func TestSources_AreCheckedForMaintenanceInMesos(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
		w.put(shop, inImage(r.host+"/site:prod", ""))
		agent := w.awaitRunning(shop, 1)[0].Agent
		r.set(1, 0)
		window := placement.Window{From: time.Now().Add(10 * time.Minute).UnixMilli()}
		w.deliver(core.InverseOffers{Offers: []core.InverseOffer{{ID: "i", Agent: agent, Maintenance: window}}})
		bubble.Advance(time.Minute)
		require.NotEmpty(t, w.lostSource(shop))
	})
}

func TestSources_PlanWarnsOfExpiringAndRefusedURLs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, s := begin(t).withSourceChecks(), newStore(t)
		s.setStatus("/private", http.StatusForbidden)
		query := "?X-Amz-Expires=30&X-Amz-Signature=hunter2&X-Amz-Date=" + time.Now().UTC().Format("20060102T150405Z")
		both := artifacts(s.URL+"/signed/a"+query, s.URL+"/private")
		workflow := `{"kind":"workflow","tasks":{"a":` +
			strings.Replace(batchUsing(both), `"kind":"batch",`, "", 1) + `}}`
		for _, spec := range []string{site(both), batchUsing(both), workflow} {
			warnings := strings.Join(w.plan(shop, spec).Warnings, "\n")
			require.Contains(t, warnings, "artifacts[0].uri is a presigned URL that expires at 2")
			require.Contains(t, warnings, "/private is refused")
			require.NotRegexp(t, "hunter2|/signed", warnings, "it only rejects HEAD")
		}
		require.Contains(t, fmt.Sprint(w.put(shop, batchUsing(both)).Warnings), "presigned URL")
		s.setStatus("/signed/a", http.StatusForbidden)
		bubble.Advance(overAnHour)
		require.Regexp(t, "/signed/a is refused: its URL expired at .*s3://", w.lostSource(shop))
	})
}

func TestSources_PlansShareTheWaitForAStore_AndNameTheLimit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newFakeRegistry(t)
		w := begin(t).withSourceChecks()
		r.set(0, statusHangs)
		var tasks []string
		for i := range 201 {
			tasks = append(tasks, fmt.Sprintf(`"t%d":{"command":"x","resources":{"cpus":0.1,"memory":"64MiB"},%s}`,
				i, artifacts(fmt.Sprintf("%s/%d.pex", r.url, i))))
		}
		began := time.Now()
		for range 3 {
			p := w.plan(shop, `{"kind":"workflow","tasks":{`+strings.Join(tasks, ",")+`}}`)
			require.Contains(t, fmt.Sprint(p.Warnings), "first 200 images and artifacts")
		}
		require.Equal(t, 2*time.Second, time.Since(began).Truncate(time.Second), "in fake time")
	})
}

func TestSources_InBuckets(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, storage := newStore(t), new(memory.Storage)
		beginGranting := func(prefix string) *world {
			grant, err := s3uri.NewGrant(s3uri.AllTeams, prefix)
			require.NoError(t, err)
			config := core.Config{Policy: admit.Policy{Buckets: s3uri.Grants{grant}}}
			return beginWithConfig(t, storage, config, func(w *world) {
				w.options.Presign = func(_ string, o s3uri.Object) (string, error) {
					return s.URL + "/" + o.Key + "?signature=hunter2", nil
				}
			}).withSourceChecks()
		}
		w := beginGranting("s3://builds")
		w.put(shop, batchUsing(artifacts("s3://builds/a")))
		revision := w.engine.View().Job(shop).Revision
		bubble.Advance(time.Minute)
		for status, want := range map[int]string{http.StatusNotFound: "is gone", http.StatusForbidden: "is refused"} {
			s.setStatus("/a", status)
			require.NotContains(t, fmt.Sprint(w.checkSources()), "hunter2")
			require.Contains(t, w.lostSource(shop), "s3://builds/a "+want)
		}
		s.setStatus("/a", 0)
		require.Equal(t, &api.SourceReport{Readable: 1}, w.checkSources())
		require.Equal(t, revision, w.engine.View().Job(shop).Revision, "checks fail no If-Match")

		w.stop()
		s.setStatus("/a", 0)
		w = beginGranting("s3://other")
		bubble.Advance(2 * time.Minute)
		require.Contains(t, w.lostSource(shop), "is not granted")
		require.Empty(t, s.setStatus("/a", 0))
		w.stop()
		w = beginGranting("s3://builds")
		bubble.Advance(2 * time.Minute)
		require.Empty(t, w.lostSource(shop))
	})
}

func TestSources_ANewJobInheritsNoEarlierLoss(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, s := begin(t).withSourceChecks(), newStore(t)
		w.put("web/test/old", batchUsing(artifacts(s.URL+"/a")))
		bubble.Advance(time.Minute)
		s.setStatus("/a", http.StatusNotFound)
		bubble.Advance(overAnHour)
		s.setStatus("/a", 0)
		w.put(shop, batchUsing(artifacts(s.URL+"/a")))
		bubble.Advance(time.Minute)
		require.Empty(t, w.lostSource(shop))
	})
}

func TestSources_ARateLimitWith403IsNoLoss(t *testing.T) {
	for header, value := range map[string]string{"Retry-After": "600", "X-RateLimit-Remaining": "0"} {
		bubble.RunSubtest(t, header, func(t *testing.T) {
			var isLimited atomic.Bool
			w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
			limiter := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if isLimited.Load() && req.URL.Path != "/v2/" {
					w.Header().Set(header, value)
					w.WriteHeader(http.StatusForbidden)
					return
				}
				r.ServeHTTP(w, req)
			})
			images, files := bubble.NewServer(limiter), bubble.NewServer(limiter)
			defer images.Close()
			defer files.Close()
			image := strings.TrimPrefix(images.URL, "http://") + "/site:prod"
			w.put(shop, batchUsing(`"image":"`+image+`",`+artifacts(files.URL+"/a.pex")))
			bubble.Advance(time.Minute)
			isLimited.Store(true)
			require.Equal(t, &api.SourceReport{Unknown: 2}, w.checkSources())
			isLimited.Store(false)
			require.Equal(t, &api.SourceReport{Unknown: 2}, w.checkSources(), "both stores get a pause")
		})
	}
}
