package httpapi_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"aead.dev/minisign"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

// builds is a store of artifacts, with their signing key.
type builds struct {
	*testing.T
	url, key string // key is the file with the public key
	private  minisign.PrivateKey
	files    sync.Map
}

func newBuilds(t *testing.T) *builds {
	t.Helper()
	b := &builds{T: t, key: filepath.Join(t.TempDir(), "release.pub")}
	public, private, err := minisign.GenerateKey(rand.Reader)
	require.NoError(t, err)
	b.private = private
	text, err := public.MarshalText()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(b.key, text, 0o600))
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, ok := b.files.Load(r.URL.Path)
		if !ok {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(content.([]byte))
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// spec builds a version, and returns the spec of a service that runs it.
func (b *builds) spec(version string, signed bool) string {
	content := []byte("version " + version)
	sum := sha256.Sum256(content)
	b.files.Store("/"+version+".pex", content)
	if signed {
		r := minisign.NewReader(bytes.NewReader(content))
		_, err := io.Copy(io.Discard, r)
		require.NoError(b, err)
		b.files.Store("/"+version+".pex.minisig", r.SignWithComments(b.private, "commit 4f2a91c", ""))
	}
	return fmt.Sprintf(`{"kind":"service","command":"./%s.pex","artifacts":[{"uri":"%s/%s.pex","sha256":"%s"}],"resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"1ms"}}`,
		version, b.url, version, hex.EncodeToString(sum[:]))
}

func TestSignatures_AreRequiredForSomeJobs(t *testing.T) {
	bubble.Run(t, testSignatures_AreRequiredForSomeJobs)
}
func testSignatures_AreRequiredForSomeJobs(t *testing.T) {
	b := newBuilds(t)
	w := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{Signed: []string{"*/prod/*"}}},
		func(w *world) {
			w.options.Signatures = &signature.Verifier{Options: signature.Options{Stores: func(string) *http.Client {
				return http.DefaultClient
			},
				Keys: []config.SignatureKey{{Jobs: "*/*/*", File: b.key}}}}
		})
	const prod, devel = "web/prod/site", "web/devel/site"
	for location, a := range map[string]response{
		"body.artifacts[0]":      w.do("PUT", "/v1/jobs/"+prod, b.spec("1", false)),
		"body.spec.artifacts[0]": w.do("POST", "/v1/jobs/"+prod+"/deploys", `{"spec":`+b.spec("1", false)+`}`),
		"body.specs[0].artifacts[0]": w.do("POST", "/v1/deploy-groups",
			`{"specs":[{"job":"web/prod/site",`+b.spec("1", false)[1:]+`]}`),
	} {
		p := a.problem(http.StatusUnprocessableEntity)
		require.Equal(t, location, p.Errors[0].Location)
		require.Contains(t, p.Errors[0].Message, "has no signature by release next to it")
	}
	require.Nil(t, w.engine.View().Job(prod))
	require.Contains(t, w.put(devel, b.spec("1", false)).Warnings[0], "artifacts[0] has no signature by release")

	w.put(prod, b.spec("2", true))
	want := []api.Signature{{Of: "artifacts[0]",
		Digest: read[api.Deploy](w, "/v1/jobs/"+prod+"/deploys/1").Signatures[0].Digest,
		Key:    "release", KeyID: fmt.Sprintf("%016X", b.private.ID()), Commit: "4f2a91c", Note: "commit 4f2a91c"}}
	require.Equal(t, want, read[api.Deploy](w, "/v1/jobs/"+prod+"/deploys/1").Signatures)
	w.awaitDeployEnd(prod, 1, api.DeploySucceeded)
	w.put(prod, b.spec("3", true))
	w.awaitDeployEnd(prod, 2, api.DeploySucceeded)

	require.NoError(t, os.Remove(b.key))
	p := w.do("PUT", "/v1/jobs/"+prod, b.spec("4", true)).problem(http.StatusServiceUnavailable)
	require.Contains(t, p.Detail, "release.pub: no such file or directory; nothing was changed")
	require.Equal(t, http.StatusCreated, w.do("POST", "/v1/jobs/"+prod+"/rollback", `{}`).status)
	require.Equal(t, want, read[api.Deploy](w, "/v1/jobs/"+prod+"/deploys/3").Signatures,
		"a rollback runs what was verified")
}

func TestRollback_WarnsOfARemovedKey(t *testing.T) { bubble.Run(t, testRollback_WarnsOfARemovedKey) }
func testRollback_WarnsOfARemovedKey(t *testing.T) {
	const job = "web/prod/site"
	b := newBuilds(t)
	w := begin(t, func(w *world) {
		w.options.Signatures = &signature.Verifier{Options: signature.Options{
			Stores: func(string) *http.Client { return http.DefaultClient },
			Keys:   []config.SignatureKey{{Jobs: "*/*/*", File: b.key}},
		}}
	})
	w.put(job, b.spec("1", true))
	w.awaitDeployEnd(job, 1, api.DeploySucceeded)
	w.put(job, b.spec("2", true))
	w.awaitDeployEnd(job, 2, api.DeploySucceeded)
	require.NotContains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{"to":1}`).body, "signatures.keys")
	w.awaitDeployEnd(job, 3, api.DeploySucceeded)

	require.NoError(t, os.Rename(newBuilds(t).key, b.key))
	require.Contains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{"to":2}`).body,
		"deploy 2 was verified with a key that is no longer in signatures.keys (release)")
}
