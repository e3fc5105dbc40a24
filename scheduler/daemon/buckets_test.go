package daemon_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// bucketObject is the content of all objects of withBucket.
var bucketObject = strings.Repeat("a", 64)

// withBucket grants s3://builds/alpha to the team alpha.
func withBucket(t *testing.T) func(*daemon.Options) {
	store := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/builds/alpha/") || r.FormValue("X-Amz-Expires") != "900" {
			t.Errorf("not granted, or not signed for 15 minutes: %s", r.URL)
		}
		fmt.Fprint(w, bucketObject)
	}))
	t.Cleanup(store.Close)
	keys := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(keys, []byte("aws_access_key_id=a\naws_secret_access_key=b\n"), 0o600))
	return func(o *daemon.Options) {
		o.Config.Jobs.ArtifactBuckets = "alpha=s3://builds/alpha"
		o.Config.Outputs.Endpoint, o.Config.Outputs.Credentials = store.URL, keys
	}
}

func TestBuckets_InRepositories(t *testing.T) { bubble.Run(t, testBuckets_InRepositories) }
func testBuckets_InRepositories(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	commit := func(prefix string) {
		r.Commit("Release", map[string]string{"a.yaml": serviceFile("alpha/prod/a", "1") +
			"artifacts: [{uri: 's3://builds/" + prefix + "/a', sha256_from: '${uri}.sha256'}]\n"})
	}
	commit("bank")
	p := s.start(withBucket(t), withRepositories(t, "alpha: {url: '"+r.URL()+"', every: 24h, teams: [alpha]}\n"))
	require.Contains(t, strings.Join(p.checkRepository("alpha").Problems, "\n"), "is not granted to team alpha")
	commit("alpha")
	require.Empty(t, p.checkRepository("alpha").Problems)
	job, err := p.Job(t.Context(), "alpha/prod/a")
	require.NoError(t, err)
	require.Equal(t, bucketObject, job.Spec.Artifacts[0].SHA256)
}

func TestBuckets_InSingularitysAPI(t *testing.T) { bubble.Run(t, testBuckets_InSingularitysAPI) }
func testBuckets_InSingularitysAPI(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity, withPolicy, withBucket(t))
	p.singularity(http.StatusOK, "POST", "/requests", `{"id":"Report","requestType":"ON_DEMAND"}`)
	deploy := func(status int, key string) string {
		return p.singularity(status, "POST", "/deploys", singularityDeploy("Report",
			`"executorData":{"s3Artifacts":[{"filename":"a","s3Bucket":"builds","s3ObjectKey":"`+key+`"}]},`))
	}
	require.Contains(t, deploy(http.StatusBadRequest, "bank/a"), "is not granted to team alpha")
	require.Contains(t, deploy(http.StatusBadRequest, "alpha/../bank/a"), "path segment")
	require.Contains(t, deploy(http.StatusOK, "alpha/a"), `"s3ObjectKey":"alpha/a"`)
	job, err := p.Job(t.Context(), "alpha/prod/report")
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256([]byte(bucketObject))), job.Spec.Artifacts[0].SHA256)
}

func TestChecksums_AreReadWithinGrants(t *testing.T) {
	bubble.Run(t, testChecksums_AreReadWithinGrants)
}
func testChecksums_AreReadWithinGrants(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withBucket(t))
	redirector := bubble.NewServer(http.RedirectHandler("s3://builds/bank/a", http.StatusFound))
	defer redirector.Close()
	for from, message := range map[string]string{
		"s3://builds/bank/a": "is not granted", redirector.URL: "not followed", "file://" + t.TempDir(): "must be a URL",
	} {
		_, err := p.ReadChecksum(t.Context(), "alpha/prod/a", api.ChecksumRequest{From: from})
		require.ErrorContains(t, err, message)
	}
}
