package security

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"aead.dev/minisign"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/s3test"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
)

// artifactJob writes the file of a batch job that runs an artifact with these fields.
func artifactJob(w *e2e.World, name, fields string) string {
	path := filepath.Join(w.TempDir(), name+".yaml")
	require.NoError(w, os.WriteFile(path, fmt.Appendf(nil, "job: %s\nkind: batch\ncommand: ./app\n"+
		"resources: {cpus: 0.1, memory: 32MiB}\nartifacts: [{name: app, %s}]\n", w.JobName(name), fields), 0o644))
	return path
}

func requireFailure(w *e2e.World, message string, args ...string) (output string) {
	w.Helper()
	r := w.CLI(args...)
	output = r.Stdout + r.Stderr
	require.NotZero(w, r.Code, output)
	require.Contains(w, output, message)
	require.NotContains(w, output, "X-Amz")
	return output
}

// publishBuild uploads a script with its checksum and signature, and returns the file with the public key.
func publishBuild(t *testing.T, store *s3test.Server, key string) string {
	keys, err := outputs.ReadKeys(store.Credentials)
	require.NoError(t, err)
	base, err := url.Parse(store.URL + "/" + s3test.Path)
	require.NoError(t, err)
	bucket := outputs.NewRemote(base, http.DefaultTransport, outputs.Static(keys))
	bucket.S3, bucket.Region = true, "us-east-1"
	public, private, err := minisign.GenerateKey(rand.Reader)
	require.NoError(t, err)
	script := []byte("#!/bin/sh\necho from the bucket\n")
	for suffix, content := range map[string][]byte{
		"": script, ".sha256": fmt.Appendf(nil, "%x", sha256.Sum256(script)), ".minisig": minisign.Sign(private, script),
	} {
		require.NoError(t, bucket.Put(t.Context(), key+suffix, content))
	}
	text, err := public.MarshalText()
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "release.pub")
	require.NoError(t, os.WriteFile(path, text, 0o644))
	return path
}

func TestPrivateBucket(t *testing.T) {
	t.Parallel()
	const prefix = "s3://" + s3test.Path + "/shop"
	const build = "uri: '" + prefix + "/app 1+ü'"
	store := s3test.Start(t)
	cluster := e2e.StartCluster(t, "buckets", mesostest.Options{Agents: e2e.Agents(1)})
	s := cluster.OwnScheduler(t, "buckets", "--outputs-endpoint", store.URL, "--outputs-credentials", store.Credentials,
		"--signatures-keys", "shop/test/app="+publishBuild(t, store, "shop/app 1+ü"),
		"--signatures-required", "shop/test/app", "--jobs-artifact-buckets", "shop="+prefix)
	w := e2e.NewWorld(t, s.URL)
	w.Team = "shop"
	job, otherSum := w.JobName("app"), ", sha256: "+strings.Repeat("a", 64)

	requireFailure(w, "is not granted to team shop", "deploy", artifactJob(w, "a", "uri: '"+prefix+"2/a'"+otherSum))
	w.Must("deploy", artifactJob(w, "app", build+", sha256_from: '${uri}.sha256'"))
	require.Contains(t, w.Must("run", job, "--logs"), "from the bucket")
	for message, uri := range map[string]string{"wrong checksum": build, "NoSuchKey": "uri: '" + prefix + "/gone'"} {
		w.Must("deploy", artifactJob(w, "broken", uri+otherSum))
		requireFailure(w, message, "run", w.JobName("broken"), "--wait")
	}

	store.Close()
	requireFailure(w, "connection refused (tried 3 times)", "run", w.JobName("broken"), "--wait")
	e2e.RunsOfOneContainer(w, job)

	service := w.JobName("service")
	w.Must("deploy", w.JobFile("service", "job: JOB\nkind: service\ncommand: ./app; exec sleep 999\n"+
		"resources: {cpus: 0.1, memory: 32MiB}\nready: {after: 1ms}\n"+
		"artifacts: [{name: app, "+build+", sha256: "+w.GetJob(job).Spec.Artifacts[0].SHA256+"}]\n"))

	s.Args = append(s.Args, "--jobs-artifact-buckets", "bank="+prefix)
	require.NoError(t, s.Restart(w.Ctx))
	requireFailure(w, "is not granted to team shop", "run", job, "--wait")
	w.Must("kill", w.AllTasks(service)[0].ID)
	require.Contains(t, w.AwaitFailure(service).Message, "is not granted to team shop")

	var state json.RawMessage
	require.NoError(t, cluster.Operate(map[string]string{"type": "GET_STATE"}, &state))
	leaks := &leakScanner{SecureCluster: &e2e.SecureCluster{T: t}, stray: map[string]bool{},
		secrets: []*plantedSecret{{"a signed URL", "X-Amz-Signature=", regexp.MustCompile("^$")}}}
	leaks.search("Mesos", state)
	paths, err := filepath.Glob(filepath.Join(e2e.Built.Dir, "*buckets*"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(paths), 4, "the journal, the history, the log, and the sandboxes: %v", paths)
	for _, path := range paths {
		leaks.scanFiles(path)
	}
	require.Empty(t, leaks.stray)
}

func TestChecksumBehindALogin(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	require.NoError(t, e2e.BoundedCommand(t, e2e.Built.Perigee, "secret", "key", key).Run())
	w, _ := e2e.BeginOwn(t, "checksums", "--secrets-key", key)
	sum := strings.Repeat("a", 64)
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "correct-horse" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if r.URL.Path != "/app.sha256" {
			http.NotFound(w, r)
		} else {
			_, _ = io.WriteString(w, sum)
		}
	}))
	defer store.Close()
	host := store.Listener.Addr().String()
	file := func(from string) string {
		return artifactJob(w, "app", "uri: '"+store.URL+"/app', sha256_from: '"+from+"'")
	}
	requireFailure(w, "401", "deploy", file("${uri}.sha256"))
	login := filepath.Join(t.TempDir(), "login")
	require.NoError(t, os.WriteFile(login, []byte("ci:correct-horse"), 0o600))
	w.Must("secret", "set", w.Team+"/logins", host+"=@"+login)
	w.Must("deploy", file("${uri}.sha256"))
	require.Equal(t, sum, w.GetJob(w.JobName("app")).Spec.Artifacts[0].SHA256)
	requireFailure(w, "is the build published?", "deploy", file("${uri}.missing"))
	for _, scheme := range []string{"http", "ftp"} {
		output := requireFailure(w, "sha256_from", "deploy", file(scheme+"://ci:correct-horse@"+host+"/missing"))
		require.NotContains(t, output, "correct-horse")
	}
}
