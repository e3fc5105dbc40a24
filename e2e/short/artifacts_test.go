package short

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// BenchmarkCachedArtifact times a whole run of `true`, from its request until it has succeeded, with mounted
// artifacts of three sizes that the agent has cached. The goal is that no size takes 50 ms longer than one byte.
func BenchmarkCachedArtifact(b *testing.B) {
	s := startWithOneAgent(b)
	artifacts := map[string]api.Artifact{
		"byte": serve(b, "byte", []byte{1}), "file": serve(b, "file", largeFile()),
		"archive": serve(b, "app.tar.gz", compress(b, sourceArchive(b))),
	}
	for container, isolation := range map[string]api.Isolation{"warm": "", "fresh": api.IsolationFresh} {
		b.Run(container, func(b *testing.B) {
			s := s.in(b)
			jobs, took := map[string]batchJob{}, samples{}
			for name, a := range artifacts {
				a.Copy = new(false)
				jobs[name] = s.deployBatch(container+"-"+name,
					api.Spec{Command: "true", Isolation: isolation, Artifacts: []api.Artifact{a}})
				jobs[name].run(1, 0) // fills the cache
			}
			syscall.Sync()
			for _, job := range jobs {
				job.run(1, 0) // leaves a container, if the first has expired meanwhile
			}
			for b.Loop() {
				for name, job := range jobs {
					time.Sleep(50 * time.Millisecond) // or the cleanup of one run would slow the next job's
					took.add(name, job.run(1, 0).took)
				}
			}
			took.report(b)
			b.ReportMetric(took.median("file")-took.median("byte"), "file-extra-ms")
			b.ReportMetric(took.median("archive")-took.median("byte"), "archive-extra-ms")
		})
	}
}

// BenchmarkCopiedArtifact compares the time that copying a cached artifact adds to a run with that of `cp -a` in the same
// file system. The goal is a ratio of 1.2. It also times a run that follows another at once, during its cleanup.
func BenchmarkCopiedArtifact(b *testing.B) {
	s := startWithOneAgent(b)
	for _, test := range []struct {
		name     string
		artifact api.Artifact
		save     string // a command that saves it from stdin
	}{
		{"file", serve(b, "file", largeFile()), "cat > file"},
		{"archive", serve(b, "app.tar", sourceArchive(b)), "tar -x"},
	} {
		b.Run(test.name, func(b *testing.B) {
			s, took, scratch := s.in(b), samples{}, publicTempDir(b)
			shell := func(script string) time.Duration {
				cmd := exec.Command("sh", "-ec", script)
				cmd.Dir = scratch
				began := time.Now()
				output, err := cmd.CombinedOutput()
				require.NoError(b, err, "%s", output)
				return time.Since(began)
			}
			settle := func() {
				time.Sleep(2 * time.Second) // for the executor's cleanup
				syscall.Sync()
				// A virtual machine returns idle memory to its host, and getting it back takes longer than the copy.
				shell("head -c 600M /dev/zero > memory; rm memory")
			}
			shell("mkdir original; cd original; curl -fsS " + test.artifact.URI + " | " + test.save)
			spec := api.Spec{Command: "true"}
			without := s.deployBatch("without", spec)
			spec.Artifacts = []api.Artifact{test.artifact}
			with := s.deployBatch(test.name, spec)
			with.run(1, 0) // fills the cache
			without.run(1, 0)
			for b.Loop() {
				settle()
				took.add("without", without.run(1, 0).took)
				took.add("cp", shell("cp -a original copy"))
				shell("rm -r copy")
				settle()
				took.add("with", with.run(1, 0).took)
				took.add("next", with.run(1, 0).took)
			}
			took.report(b)
			b.ReportMetric((took.median("with")-took.median("without"))/took.median("cp"), "ratio")
			fastest := func(name string) float64 { return slices.Min(took[name]).Seconds() }
			b.ReportMetric((fastest("with")-fastest("without"))/fastest("cp"), "fastest-ratio")
		})
	}
}

func largeFile() []byte {
	content := make([]byte, 300<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return content
}

// BenchmarkColdArtifact compares the time that an archive adds to a run if the agent has not cached it, with that of
// `curl | tar` into the same file system. The goal is a ratio of 1.2 if it is mounted.
func BenchmarkColdArtifact(b *testing.B) {
	s := startWithOneAgent(b)
	plain := sourceArchive(b)
	scratch := publicTempDir(b) // emptied only at the end, since ext4 creates files slowly after many were deleted
	for _, format := range []struct {
		name, tarFlags string
		content        []byte
		freeBytes      int // offset of 4 bytes that may have any value
		copies         bool
	}{
		{"tar.gz", "-xz", compress(b, plain), 4, false}, // the time in gzip's header
		{"tar", "-x", plain, 512, false},                // the content of the first file
		{"tar.gz", "-xz", compress(b, plain), 4, true},
	} {
		b.Run(fmt.Sprint(format.name, "/copy=", format.copies), func(b *testing.B) {
			s, took := s.in(b), samples{}
			spec := api.Spec{Command: "true", Isolation: api.IsolationFresh}
			without := s.deployBatch("without", spec)
			without.run(1, 0) // caches the executor
			for b.Loop() {
				binary.LittleEndian.PutUint32(format.content[format.freeBytes:], rand.Uint32())
				a := serve(b, "app."+format.name, format.content)
				a.Copy = &format.copies
				spec.Artifacts = []api.Artifact{a}
				with := s.deployBatch("with", spec)
				dir, err := os.MkdirTemp(scratch, "")
				require.NoError(b, err)

				syscall.Sync() // so that neither pays for the writes of the other
				took.add("without", without.run(1, 0).took)
				took.add("with", with.run(1, 0).took)
				syscall.Sync()
				began := time.Now()
				output, err := exec.Command("bash", "-o", "pipefail", "-c", `curl -fsS "$1" | tar "$2" -C "$3"`,
					"bash", a.URI, format.tarFlags, dir).CombinedOutput()
				require.NoError(b, err, "%s", output)
				took.add("curl-tar", time.Since(began))
			}
			took.report(b)
			b.ReportMetric((took.median("with")-took.median("without"))/took.median("curl-tar"), "ratio")
			b.ReportMetric(float64(len(format.content))/(1<<20), "MiB")
		})
	}
}

func startWithOneAgent(b *testing.B) *perigeeScheduler {
	perigee := buildPrograms(b)
	cluster, _ := startMesos(b, mesostest.AgentOptions{})
	return startScheduler(b, perigee, cluster.Master())
}

// in returns the scheduler for use in a sub-benchmark.
func (s perigeeScheduler) in(b *testing.B) *perigeeScheduler {
	s.B = b
	return &s
}

// samples has durations by name.
type samples map[string][]time.Duration

func (s samples) add(name string, d time.Duration) { s[name] = append(s[name], d) }

// median returns the median in ms.
func (s samples) median(name string) float64 { return quantile(s[name], 0.5).Seconds() * 1000 }

func (s samples) report(b *testing.B) {
	for name := range s {
		b.ReportMetric(s.median(name), name+"-p50-ms")
	}
	b.ReportMetric(0, "ns/op")
}

// serve serves content on loopback until the benchmark ends.
func serve(b *testing.B, name string, content []byte) api.Artifact {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	}))
	b.Cleanup(server.Close)
	return api.Artifact{URI: server.URL + "/" + name, SHA256: fmt.Sprintf("%x", sha256.Sum256(content))}
}

// sourceArchive returns a tar archive of 20,000 files with 108 MiB, shaped like node_modules: ten files to a directory,
// most of them small. They are pieces of this repository's source code, so they compress like real ones.
func sourceArchive(b *testing.B) []byte {
	const files, meanSize = 20_000, 108 << 20 / 20_000
	names, err := filepath.Glob("../../scheduler/*/*.go")
	require.NoError(b, err)
	var source []byte
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(b, err)
		source = append(source, text...)
	}
	var archive bytes.Buffer
	w, random := tar.NewWriter(&archive), rand.New(rand.NewPCG(1, 2))
	for i := range files {
		size := 16 + int(random.ExpFloat64()*(meanSize-16))
		require.NoError(b, w.WriteHeader(&tar.Header{
			Name: fmt.Sprintf("modules/%d/%d/%d.js", i/100, i/10%10, i%10), Mode: 0o644, Size: int64(size),
			ModTime: time.Unix(1e9, 0),
		}))
		_, err := w.Write(source[random.IntN(len(source)-size):][:size])
		require.NoError(b, err)
	}
	require.NoError(b, w.Close())
	return archive.Bytes()
}

func compress(b *testing.B, content []byte) []byte {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write(content)
	require.NoError(b, err)
	require.NoError(b, w.Close())
	return compressed.Bytes()
}
