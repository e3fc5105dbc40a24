package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// migratedApp is the program that services in docs/migrate-*.md run. It responds on all of its ports, and exits on
// request.
const migratedApp = `#!/usr/bin/python3
import http.server, os, sys, threading
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def do_POST(self):
        self.do_GET()
        if self.path == "/quitquitquit":
            os._exit(0)
    def log_message(self, *_):
        pass
for port in sys.argv[2::2]:
    threading.Thread(target=http.server.ThreadingHTTPServer(("", int(port)), Handler).serve_forever).start()
`

// ServeArtifacts serves a build's artifacts, all of them the same program, with their checksums.
func ServeArtifacts(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if artifact, isSum := strings.CutSuffix(r.URL.Path, ".sha256"); isSum {
			fmt.Fprintf(w, "%x  %s\n", sha256.Sum256([]byte(migratedApp)), filepath.Base(artifact))
			return
		}
		fmt.Fprint(w, migratedApp)
	}))
	t.Cleanup(s.Close)
	return s.URL
}
