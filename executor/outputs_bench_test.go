package executor_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/s3test"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
)

var uploadTook = regexp.MustCompile(`upload of \d+ outputs and \d+ log files took (\S+)`)

// BenchmarkOutputs reports how long an executor takes to upload files to a real S3 server on the same machine, and its
// peak memory.
func BenchmarkOutputs(b *testing.B) {
	server := s3test.Start(b)
	keys, err := outputs.ReadKeys(server.Credentials)
	require.NoError(b, err)
	base, err := url.Parse(server.URL + "/" + s3test.Path)
	require.NoError(b, err)
	store := outputs.NewRemote(base, http.DefaultTransport, outputs.Static(keys))
	store.S3, store.Region = true, "us-east-1"
	scheduler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var req api.UploadRequest
		_ = json.NewDecoder(r.Body).Decode(&req) // the executor sends valid JSON
		var out api.UploadGrants
		for _, name := range req.Objects {
			grant, _ := store.Grant(name) // never fails
			out.Grants = append(out.Grants, grant)
		}
		_ = json.NewEncoder(w).Encode(out)
	}))
	defer scheduler.Close()
	for name, command := range map[string]string{
		"1000-files-10KiB": "mkdir out; head -c 10240000 /dev/zero | split -b 10240 -a 4 - out/",
		"one-file-1GiB":    "mkdir out; head -c 1073741824 /dev/zero > out/big",
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				d := withOutputs(definition(command), "out")
				d.Upload.Size = 2 * api.GiB
				r := start(b, d, withSchedulers(scheduler.URL),
					option{plain: true, agent: func(a *fakeAgent) { a.withhold = true }})
				require.NotContains(b, r.await("FINISHED").Message, "outputs")
				took, err := time.ParseDuration(uploadTook.FindStringSubmatch(r.stderr.String())[1])
				require.NoError(b, err)
				b.ReportMetric(took.Seconds(), "s")
				b.ReportMetric(float64(r.statusKB("VmHWM"))*1024/1e6, "MB-peak")
				r.close()
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
