package manual

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/docs"
)

// Path is where schedulers serve the manual.
const Path = "/docs"

// Owns reports whether a path belongs to the manual.
func Owns(path string) bool { return path == Path || strings.HasPrefix(path, Path+"/") }

// Handler serves the manual of this version.
type Handler struct{ site func() (Site, error) }

// NewHandler returns a Handler that shows the operations in the OpenAPI document that describeAPI returns. It builds
// the site on first use, which keeps that out of a scheduler's startup time.
func NewHandler(describeAPI func() ([]byte, error)) *Handler {
	return &Handler{sync.OnceValues(func() (Site, error) {
		openAPI, err := describeAPI()
		if err != nil {
			return nil, err
		}
		return Build(docs.Files, Repository, openAPI)
	})}
}

// ServeHTTP also redirects other names of a page: its source file, which messages mention, and its bare name.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	site, err := h.site()
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, Path+"/"), htmlPath(contentsPage))
	root := "./" + strings.Repeat("../", strings.Count(name, "/"))
	bare := strings.TrimSuffix(path.Base(name), path.Ext(name))
	source := docs.Path(bare)
	switch content, exists := site[name]; {
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "The manual is read-only.", http.StatusMethodNotAllowed)
	case exists:
		w.Header().Set("Cache-Control", "no-cache") // an upgrade changes it
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(content)))
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	case r.URL.Path == Path:
		redirect(w, "."+Path+"/")
	case source != "":
		redirect(w, root+htmlPath(source))
	default:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, `<!doctype html><title>Not found</title><p>The <a href="%s">manual</a> has no such page.`, root)
	}
}

// redirect keeps a location relative, unlike http.Redirect, since a proxy may have removed a base path.
func redirect(w http.ResponseWriter, location string) {
	w.Header().Set("Location", location)
	w.WriteHeader(http.StatusFound)
}
