package dev

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/config"
)

// store is a small HTTP server that stores task outputs in a directory. The scheduler uses it like any other output
// store.
type store struct {
	dir      *os.Root
	listener net.Listener
	key      string // required value of the Authorization header
}

// openStore opens the store, and lets the scheduler use it unless it has another.
func (o *Options) openStore(c *config.Server) (*store, error) {
	dir, credentials := o.path("outputs"), o.path("outputs-key")
	s := &store{key: "Bearer " + rand.Text()}
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.WriteFile(credentials, []byte("Authorization: "+s.key+"\n"), 0o600)
	}
	if err == nil {
		s.dir, err = os.OpenRoot(dir)
	}
	if err == nil {
		s.listener, err = net.Listen("tcp", net.JoinHostPort(o.executorHost(), "0"))
	}
	if err != nil {
		return nil, err
	}
	if c.Outputs.URL == "" && c.Jobs.ArtifactBuckets == "" { // buckets need outputs.credentials for themselves
		c.Outputs.URL, c.Outputs.Credentials = "http://"+s.listener.Addr().String(), credentials
	}
	return s, nil
}

func (s *store) run(ctx context.Context) error {
	defer s.dir.Close()
	return serve(ctx, s.listener, s)
}

// serve serves HTTP until ctx ends.
func serve(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(path.Clean(r.URL.Path), "/")
	var err error
	switch {
	case r.Header.Get("Authorization") != s.key:
		http.Error(w, "this store is for perigee dev alone", http.StatusForbidden)
		return
	case r.Method == http.MethodPut:
		err = s.put(name, r.Body)
	case r.Method == http.MethodDelete:
		err = s.dir.Remove(name)
	default:
		var f *os.File
		if f, err = s.dir.Open(name); err == nil {
			defer f.Close()
			http.ServeContent(w, r, "", time.Time{}, f)
			return
		}
	}
	switch {
	case os.IsNotExist(err):
		http.Error(w, "there is no such file", http.StatusNotFound)
	case err != nil:
		// Such as a name that this file system does not allow.
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
	}
}

func (s *store) put(name string, body io.Reader) error {
	if err := s.dir.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := s.dir.Create(name)
	if err != nil {
		return err
	}
	if _, err := io.Copy(f, body); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}
