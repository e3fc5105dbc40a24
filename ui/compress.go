package ui

import (
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// minCompressed is the minimum size to compress. Smaller responses fit into one packet anyway.
const minCompressed = 1400

// Pages are compressed for every visit, and static files only until a browser has cached them.
var (
	pageCompressors   = newCompressors(gzip.BestSpeed)
	staticCompressors = newCompressors(gzip.DefaultCompression)
)

func newCompressors(level int) *sync.Pool {
	return &sync.Pool{New: func() any {
		z, err := gzip.NewWriterLevel(nil, level)
		if err != nil {
			panic(err) // the level is valid
		}
		return z
	}}
}

// writeCompressed sends a complete response, compressed if the browser accepts it.
func writeCompressed(w http.ResponseWriter, r *http.Request, status int, text []byte, compressors *sync.Pool) {
	w.Header().Add("Vary", "Accept-Encoding")
	if len(text) < minCompressed || !acceptsGzip(r) {
		w.WriteHeader(status)
		_, _ = w.Write(text) // ignore errors: the browser may have disconnected
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	w.WriteHeader(status)
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	z.Reset(w)
	_, _ = z.Write(text)
	_ = z.Close()
}

// acceptsGzip reports whether a request accepts gzip with a weight other than 0.
func acceptsGzip(r *http.Request) bool {
	for _, coding := range strings.Split(strings.Join(r.Header.Values("Accept-Encoding"), ","), ",") {
		name, weight, weighted := strings.Cut(coding, ";")
		if !strings.EqualFold(strings.TrimSpace(name), "gzip") {
			continue
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
		return !weighted || err == nil && q > 0
	}
	return false
}
