package outputs_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3test"
	"github.com/perigee-sched/perigee/internal/testport"
	"github.com/perigee-sched/perigee/scheduler/outputs"
)

func bucket(t *testing.T, address, name string, c outputs.Credentials) *outputs.Remote {
	t.Helper()
	base, err := url.Parse(address + "/" + name)
	require.NoError(t, err)
	r := outputs.NewRemote(base, http.DefaultTransport, func() outputs.Credentials { return c })
	r.S3, r.Region = true, "us-east-1"
	return r
}

func content(t *testing.T, s outputs.Store, name string, from, length int64) string {
	t.Helper()
	object, err := s.Open(t.Context(), name, from, length)
	require.NoError(t, err, name)
	defer object.Close()
	text, err := io.ReadAll(object)
	require.NoError(t, err)
	return string(text)
}

func TestRemote_RealS3(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	keys, err := outputs.ReadKeys(server.Credentials)
	require.NoError(t, err)
	s := bucket(t, server.URL, s3test.Bucket+"/some/prefix", keys)
	for _, name := range []string{"web/prod/a/1/files/plain", "files/a b+c%41&d=e?f#g;h,i'j\"k", "files/ü/名前.png", "files/new\nline", "files/~!*()$:@"} {
		grant, err := s.Grant(name) // as executors upload
		require.NoError(t, err)
		q, err := http.NewRequest(http.MethodPut, grant.URL, strings.NewReader("0123456789"))
		require.NoError(t, err)
		answer, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		text, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		require.Equal(t, http.StatusOK, answer.StatusCode, "%q: %s", name, text)
		require.Equal(t, "0123456789", content(t, s, name, 0, -1))
		require.Equal(t, "345", content(t, s, name, 3, 3))
		require.Equal(t, "789", content(t, s, name, 7, -1))

		q, err = http.NewRequest(http.MethodPut, strings.Replace(grant.URL, "files/", "files/other", 1), strings.NewReader("x"))
		require.NoError(t, err)
		answer, err = http.DefaultClient.Do(q)
		require.NoError(t, err)
		answer.Body.Close()
		if strings.Contains(name, "files/") {
			require.Equal(t, http.StatusForbidden, answer.StatusCode, "a grant is for one object")
		}
		require.NoError(t, s.Remove(t.Context(), name))
		_, err = s.Open(t.Context(), name, 0, -1)
		require.ErrorIs(t, err, outputs.ErrNone)
	}
	require.ErrorContains(t, bucket(t, server.URL, "nowhere", keys).Put(t.Context(), "x", nil), "404 Not Found: NoSuchBucket")
	_, err = bucket(t, server.URL, "nowhere", keys).Open(t.Context(), "x", 0, -1)
	require.NotErrorIs(t, err, outputs.ErrNone, "a missing bucket is no missing file")
	keys.Secret = "wrong"
	require.ErrorContains(t, bucket(t, server.URL, s3test.Bucket, keys).Put(t.Context(), "x", nil), "403 Forbidden: SignatureDoesNotMatch")
	away := bucket(t, "http://"+testport.Closed(t), "x", keys).Put(t.Context(), "x", nil)
	require.ErrorContains(t, away, "connection refused")
	require.NotContains(t, away.Error(), "Signature", "errors are for everybody")
}

// An HTTP server needs to know nothing but PUT and GET.
func TestRemote_PlainHTTP(t *testing.T) {
	t.Parallel()
	files := map[string][]byte{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer x y" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if r.Method == http.MethodPut {
			files[r.URL.Path], _ = io.ReadAll(r.Body)
		} else if text, has := files[r.URL.Path]; has {
			_, _ = w.Write(text)
		} else {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	base, err := url.Parse(server.URL + "/base/")
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "headers")
	require.NoError(t, os.WriteFile(path, []byte("# for perigee\nAuthorization: Bearer x y\n"), 0o600))
	headers, err := outputs.ReadHeaders(path)
	require.NoError(t, err)
	s := outputs.NewRemote(base, http.DefaultTransport, func() outputs.Credentials { return headers })
	require.NoError(t, s.Put(context.Background(), "a b/ü", []byte("0123")))
	require.Equal(t, "23", content(t, s, "a b/ü", 2, 10), "without ranges")
	grant, err := s.Grant("a b/ü")
	require.NoError(t, err)
	require.Equal(t, api.UploadGrant{URL: server.URL + "/base/a%20b/%C3%BC", Headers: headers.Headers}, grant)
	_, err = s.Open(t.Context(), "none", 0, -1)
	require.ErrorIs(t, err, outputs.ErrNone)
}
