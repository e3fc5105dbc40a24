package executor_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

var bucketScript = []byte("#!/bin/sh\necho hello\n")

func TestBuckets_EachAttemptIsSignedAgain(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	store := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "signature=3" {
			http.Error(w, "<Code>ExpiredToken</Code>", http.StatusBadRequest)
			return
		}
		content(bucketScript)(w, r)
	})
	scheduler := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.SecretsPath {
			_ = json.NewEncoder(w).Encode(api.TaskSecrets{BucketsGranted: true})
		} else if n := requests.Add(1); n == 1 {
			w.WriteHeader(http.StatusServiceUnavailable) // a failover
		} else {
			_ = json.NewEncoder(w).Encode(api.SignedDownload{URL: fmt.Sprint(store.URL, "/app?signature=", n)})
		}
	})
	d := withArtifact("./app", api.Artifact{URI: "s3://builds/app", SHA256: digest(bucketScript)})
	d.Key = "the key"
	r := start(t, d, withSchedulers(scheduler.URL))
	r.await("FINISHED")
	require.Equal(t, "hello\n", r.file("logs/stdout"))
}

func TestBuckets_NeedASchedulerThatChecksGrants(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", "the key"} {
		d := withArtifact("./app", api.Artifact{URI: "s3://builds/app", SHA256: digest(bucketScript)})
		d.Key = key
		r := start(t, d, withSchedulers(newSecretServer(t, nil).URL))
		require.Contains(t, r.await("FAILED").Message, "no scheduler has allowed the task its s3:// artifacts")
	}
}

func TestBuckets_GrantIsCheckedInAReusedContainer(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, nil)
	k.BucketsGranted = true
	run := func(task, uri string) *api.Definition {
		d := batch(task, "./app")
		d.Key, d.Spec.Artifacts = "the key", []api.Artifact{{URI: uri, SHA256: digest(bucketScript)}}
		return d
	}
	r := start(t, run("task-1", serve(t, content(bucketScript)).URL+"/app"), withSchedulers(k.URL)) // fills the cache
	require.True(t, r.awaitEnd("task-1").report.Lingers)
	r.launchNext(run("task-2", "s3://builds/app"))
	require.True(t, r.awaitEnd("task-2").report.Lingers)
	k.problem.Store(&api.Problem{Status: http.StatusForbidden, Detail: "is not granted"})
	r.launchNext(run("task-3", "s3://builds/app"))
	require.Contains(t, r.awaitEnd("task-3").Message, "is not granted")
}

func TestBuckets_AFailureQuotesNoSignedURL(t *testing.T) {
	t.Parallel()
	store := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	scheduler := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.SecretsPath {
			_ = json.NewEncoder(w).Encode(api.TaskSecrets{BucketsGranted: true})
		} else {
			_ = json.NewEncoder(w).Encode(api.SignedDownload{URL: store.URL + "/app?signature=hunter2"})
		}
	})
	d := withArtifact("./app", api.Artifact{URI: "s3://builds/app", SHA256: digest(bucketScript)})
	d.Key = "the key"
	message := start(t, d, withSchedulers(scheduler.URL)).await("FAILED").Message
	require.Contains(t, message, "s3://builds/app")
	require.NotContains(t, message, store.URL+"/app")
}
