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

// embedded builds the site on first use, which keeps it out of a scheduler's startup time.
var embedded = sync.OnceValues(func() (Site, error) { return Build(docs.Files, Repository) })

// Owns reports whether a path belongs to the manual.
func Owns(path string) bool { return path == Path || strings.HasPrefix(path, Path+"/") }

// Serve serves the manual of this version. It redirects other names of a page: its source file, which messages
// mention, and its bare name.
func Serve(w http.ResponseWriter, r *http.Request) {
	site, err := embedded()
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, Path+"/"), htmlPath(contentsPage))
	root := "./" + strings.Repeat("../", strings.Count(name, "/"))
	source := docs.Path(strings.TrimSuffix(path.Base(name), path.Ext(name)))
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
