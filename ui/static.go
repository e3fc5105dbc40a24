package ui

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"sync"

	"github.com/gorilla/mux"
)

//go:embed static/*
var staticFiles embed.FS

// assetVersion returns a hash of all static files. It is part of their addresses, so browsers may cache them
// forever, and scripts import each other in the same version.
var assetVersion = sync.OnceValue(func() string {
	sum := sha256.New()
	files, _ := fs.Glob(staticFiles, "static/*")
	for _, file := range files {
		text, err := staticFiles.ReadFile(file)
		if err != nil {
			panic(err) // cannot happen with embedded files
		}
		sum.Write(text)
	}
	return hex.EncodeToString(sum.Sum(nil)[:6])
})

// asset returns the path of a static file.
func asset(name string) string { return "/ui/static/" + assetVersion() + "/" + name }

func (s *Server) serveStatic(w http.ResponseWriter, r *http.Request) {
	name := mux.Vars(r)["file"]
	text, err := staticFiles.ReadFile("static/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	if mux.Vars(r)["version"] == assetVersion() {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	} else {
		w.Header().Set("Cache-Control", "no-cache") // for a page of a scheduler with another version
	}
	writeCompressed(w, r, http.StatusOK, text, staticCompressors)
}
