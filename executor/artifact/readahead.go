package artifact

import "io"

const (
	chunkSize   = 128 << 10
	chunksAhead = 8
)

// readAhead reads in a goroutine of its own, so that hashing, decompressing and writing files run in parallel.
type readAhead struct {
	full, empty chan []byte
	stop        chan struct{}
	err         error // set before full is closed

	chunk, unread []byte
}

func newReadAhead(r io.Reader) *readAhead {
	a := &readAhead{
		full: make(chan []byte, chunksAhead), empty: make(chan []byte, chunksAhead), stop: make(chan struct{}),
	}
	go a.fill(r)
	return a
}

func (a *readAhead) fill(r io.Reader) {
	defer close(a.full)
	for i := 0; a.err == nil; i++ {
		var chunk []byte
		if i < chunksAhead {
			chunk = make([]byte, 0, chunkSize)
		} else {
			select {
			case chunk = <-a.empty:
			case <-a.stop:
				return
			}
		}
		for len(chunk) < chunkSize && a.err == nil {
			var n int
			n, a.err = r.Read(chunk[len(chunk):chunkSize])
			chunk = chunk[:len(chunk)+n]
		}
		a.full <- chunk
	}
}

func (a *readAhead) Read(p []byte) (int, error) {
	for len(a.unread) == 0 {
		if a.chunk != nil {
			a.empty <- a.chunk[:0]
		}
		a.chunk = <-a.full
		if a.chunk == nil {
			return 0, a.err
		}
		a.unread = a.chunk
	}
	n := copy(p, a.unread)
	a.unread = a.unread[n:]
	return n, nil
}

// close returns once the goroutine no longer reads.
func (a *readAhead) close() {
	close(a.stop)
	for range a.full {
	}
}
