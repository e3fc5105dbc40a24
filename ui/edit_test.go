package ui_test

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
)

// awkwardJobs have values that YAML or the defaults could alter on the way through the editor.
const awkwardJobs = `
job: web/devel/awkward
kind: batch
command: "  echo '<b>&amp;' \n\n\tdone \n\n"
resources: {cpus: 0.01, memory: auto}
restart: {min: 2s}
env: {A: "007", B: "true", C: "", D: "null", E: "1e3", F: "a\r\nb", G: "~", H: "😀\u2028", I: "\x7f\x85", J: "<<", K: "\n x"}
---
job: web/devel/zero
kind: service
instances: 0
command: "true"
resources: {cpus: 0.1, memory: 64MiB}
stop: {grace: 0s}
`

// exampleVariables has the required variables of example files.
var exampleVariables = map[string][]string{
	"app.yaml":     {"build=v1"},
	"shop.yaml":    {"build=v1"},
	"workers.yaml": {"githash=9f86d08"},
	"test.yaml":    {"source=file:///srv/source.tar.gz", "sha256=" + strings.Repeat("a", 64)},
}

func TestEdit_AcceptsUnchangedJobs(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	store := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(store.Close)
	s.config.Outputs.URL, s.config.Autoscale.Prometheus.URL = store.URL+"/outputs", store.URL
	s.restart()
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	awkward := filepath.Join(t.TempDir(), "awkward.yaml")
	require.NoError(t, os.WriteFile(awkward, []byte(awkwardJobs), 0o600))
	jobs, err := config.Load(awkward, config.Options{})
	require.NoError(t, err)
	for _, pattern := range []string{"../examples/*.yaml", "../examples/*/*.yaml"} {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, file := range files {
			if filepath.Base(file) == "pools.yaml" {
				continue
			}
			more, err := config.Load(file, config.Options{AllStages: true, Set: exampleVariables[filepath.Base(file)]})
			require.NoError(t, err)
			jobs = append(jobs, more...)
		}
	}
	b, kinds := s.browse(), map[api.Kind]bool{}
	textarea := regexp.MustCompile(`(?s)<textarea[^>]*>(.*)</textarea>`)
	for _, j := range jobs {
		spec := j.Spec
		kinds[spec.Kind] = true
		// Deploys look up images and artifacts, and this test has no servers for them.
		spec.Image, spec.User, spec.Command = "", "", cmp.Or(spec.Command, spec.Image)
		spec.PortMappings, spec.Files, spec.Args = nil, nil, nil // they need the image
		spec.Identity = nil                                      // it needs an issuer
		spec.Secrets = nil                                       // they must exist
		for i, v := range spec.Volumes {
			spec.Volumes[i].Path = filepath.Base(v.Path) // only an image has absolute ones
		}
		for i := range spec.Artifacts {
			spec.Artifacts[i].URI = "file:///srv/" + spec.Artifacts[i].FileName()
		}
		for _, task := range spec.Tasks {
			if team, _, _ := strings.Cut(spec.Job, "/"); task.Pool != "" {
				_, err := c.SetPool(t.Context(), team+"/"+task.Pool, api.PoolRequest{Slots: 1}, client.WriteOptions{})
				require.NoError(t, err)
			}
		}
		written, err := c.PutJob(t.Context(), &spec, client.PutOptions{Replace: true})
		require.NoError(t, err, spec.Job)

		editor := "http://" + s.at + "/ui/jobs/" + spec.Job + "/edit"
		shown := b.open(editor)
		require.Equal(t, http.StatusOK, shown.status, shown.text)
		text := textarea.FindStringSubmatch(shown.text)[1]
		require.NotContains(t, text, "cpus: 0\n")
		form := url.Values{"spec": {strings.ReplaceAll(text, "\n", "\r\n")}, "confirm": {spec.Job}}
		planned := b.submit(editor, form)
		require.Contains(t, planned.text, "Nothing changes.", spec.Job)
		deployed := b.send(planned, url.Values{"do": {"deploy"}, "confirm": {spec.Job}})
		require.Equal(t, http.StatusOK, deployed.status, deployed.text)
		after, err := c.Job(t.Context(), spec.Job)
		require.NoError(t, err)
		require.Equal(t, written.Deploy, after.Deploy, spec.Job)
	}
	require.Len(t, kinds, 4)
}

func TestEdit_DeploysOnlyWhatItsPlanHasShown(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 3)
	_, err := c.CancelDeploy(t.Context(), pendingJob, 1, "", client.WriteOptions{})
	require.NoError(t, err)
	_, err = c.ScaleJobFor(t.Context(), pendingJob, 5, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	b := s.browse()
	editor := b.open("/ui/jobs/" + pendingJob + "/edit")
	text := formOf(editor).Get("spec") + "env: {TICK: 1}\r\n"
	require.Contains(t, text, "instances: 3", "not the temporary number")
	planned := b.send(editor, url.Values{"spec": {text}})
	require.Contains(t, planned.text, "env.TICK")

	none := strings.Replace(text, "instances: 3", "instances: 0", 1)
	refused := b.send(planned, url.Values{"spec": {none}, "do": {"deploy"}})
	require.Regexp(t, `(?s)differs from the plan that was shown.*<code>instances</code>`, refused.text)

	b.send(planned, url.Values{"do": {"deploy"}})
	j, err := c.Job(t.Context(), pendingJob)
	require.NoError(t, err)
	d, err := c.Deploy(t.Context(), pendingJob, j.LatestDeploy.Number)
	require.NoError(t, err)
	require.Equal(t, "1", d.Spec.Env["TICK"])
	require.Equal(t, 3, *d.Spec.Instances)
	require.Equal(t, 5, j.Instances, "the temporary scale goes on")
}

func TestEdit_LocatesMistakes(t *testing.T) {
	t.Parallel()
	s, _ := newSiteWithPendingJob(t, 0)
	const valid = "kind: service\ncommand: x\nresources: {cpus: 1, memory: 1GiB}\n"
	for addition, want := range map[string]string{
		"command: y":           "line 4, command</code>",
		"instances: many":      "line 4, instances</code>",
		"job: web/devel/other": "line 4, job</code>: must stay " + pendingJob,
	} {
		p := s.browse().submit("/ui/jobs/"+pendingJob+"/edit", url.Values{"spec": {valid + addition}})
		require.Contains(t, p.text, want)
		require.Equal(t, valid+addition, strings.ReplaceAll(formOf(p).Get("spec"), "\r", ""))
	}
}
