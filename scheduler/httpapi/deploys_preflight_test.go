package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

func (w *world) preflight(deploy uint32, system preflight.System) []preflight.Failure {
	request := core.Preflight{DeployOf: core.DeployOf{Job: shop, Number: deploy}, System: system}
	return w.server.Sources().Preflight(ctx, request)
}

func TestPreflight_OfANewArtifact_DependsOnEarlierSuccess_AcrossAFailover(t *testing.T) {
	for name, example := range map[string]struct {
		earlier []string
		holds   bool
	}{
		"a server that was readable":       {[]string{"/public"}, true},
		"a server that admits only agents": {[]string{"/private"}, false},
		"a server with both kinds of file": {[]string{"/public", "/private"}, false},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			w, s := begin(t).withSourceChecks(), newStore(t)
			s.setStatus("/private", http.StatusForbidden)
			s.setStatus("/new", http.StatusForbidden)
			var uris []string
			for _, path := range example.earlier {
				uris = append(uris, s.URL+path)
			}
			w.put(shop, batchUsing(artifacts(uris...)))
			bubble.Advance(time.Minute)
			w.put(shop, batchUsing(artifacts(s.URL+"/new")))
			bubble.Advance(time.Minute)
			w = w.restart().withSourceChecks()
			for status, holds := range map[int]bool{403: example.holds, 503: example.holds, 404: true} {
				s.setStatus("/new", status)
				failures := w.preflight(2, preflight.Artifacts)
				require.Equal(t, holds, len(failures) > 0, status)
				require.Contains(t, s.setStatus("", 0), "GET /new bytes=0-0")
			}

			s.setStatus("/public", http.StatusForbidden)
			rollback := w.do("POST", "/v1/jobs/"+shop+"/rollback", ``)
			require.Contains(t, rollback.body, "is refused: its store returned 403")
			require.Equal(t, example.holds, rollback.status == http.StatusConflict, rollback.body)
		})
	}
}

func TestPreflight_OfImages_JudgesLikeThePeriodicCheck(t *testing.T) {
	for status, isLoss := range map[int]bool{401: true, 404: true, 412: true, 429: false, 503: false} {
		bubble.RunSubtest(t, fmt.Sprint(status), func(t *testing.T) {
			w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
			w.put(shop, inImage(r.host+"/site:prod", ""))
			r.set(0, 0)
			require.Empty(t, w.preflight(1, preflight.Registry))
			require.Regexp(t, `^map\[GET /v2/site/manifests/\S+:1\]$`, fmt.Sprint(r.set(0, status)))
			bubble.Advance(overAnHour)
			require.Equal(t, isLoss, w.lostSource(shop) != "")
			failures := w.preflight(1, preflight.Registry)
			require.Len(t, failures, 1)
			require.Contains(t, failures[0].Problem, fmt.Sprint("its registry returned ", status))
			require.Equal(t, isLoss, failures[0].IsFault)
		})
	}
}

func TestPreflight_WaitsForASlowRegistry(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, r := begin(t).withSourceChecks(), newFakeRegistry(t)
		slow := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if strings.Contains(req.URL.Path, "/manifests/") {
				time.Sleep(3 * time.Second)
			}
			r.ServeHTTP(w, req)
		}))
		defer slow.Close()
		host := strings.TrimPrefix(slow.URL, "http://")
		w.put(shop, batchUsing(fmt.Sprintf(`"image":"%s/a:prod",
			"sidecars":[{"name":"b","image":"%[1]s/b:prod"},{"name":"c","image":"%[1]s/c:prod"}]`, host)))
		began := time.Now()
		require.Empty(t, w.preflight(1, preflight.Registry))
		require.Less(t, time.Since(began), 7*time.Second, "the images are checked concurrently")
	})
}

func TestSources_A404ForHEADAloneIsNoLoss(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t).withSourceChecks()
		s := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead {
				http.NotFound(w, r)
			}
		}))
		defer s.Close()
		spec := batchUsing(artifacts(s.URL + "/a.pex"))
		require.NotContains(t, fmt.Sprint(w.plan(shop, spec).Warnings), "a.pex")
		w.put(shop, spec)
		require.Equal(t, &api.SourceReport{Readable: 1}, w.checkSources())
	})
}

func TestPreflight_OfStoredSecrets_NeedsTheirKey(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		key, file := secrets.NewKey(), new(keyFile)
		file.set(t, key)
		w := begin(t, file.open)
		w.setSecret("shop/database", `{"fields": {"password": "correct-horse", "cert": "x"}}`)
		w.put("shop/prod/api", withSecrets)
		deploy := core.DeployOf{Job: "shop/prod/api", Number: 1}
		require.NoError(t, w.server.ProbeSecrets(deploy))
		file.set(t, secrets.NewKey())
		require.ErrorContains(t, w.server.ProbeSecrets(deploy),
			"shop/database cannot be read: it requires the key "+key[:8])
	})
}
