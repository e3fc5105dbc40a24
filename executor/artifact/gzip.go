package artifact

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
)

const gzipMagic = "\x1f\x8b"

// errNoMember means that something else follows a member: padding, a signature, or a member that is damaged.
var errNoMember = errors.New("the compressed data is damaged: it ends before the archive does")

// gzipReader decompresses all members of a gzip file. Unlike gzip.Reader, it tells other data after them from a member
// that is cut off.
type gzipReader struct {
	input      *bufio.Reader
	member     gzip.Reader
	isInMember bool
}

func (g *gzipReader) Read(p []byte) (n int, err error) {
	if !g.isInMember {
		if start, err := g.input.Peek(len(gzipMagic)); string(start) != gzipMagic {
			return 0, cmp.Or(err, errNoMember)
		}
		err = g.member.Reset(g.input)
		g.member.Multistream(false)
	}
	if err == nil {
		n, err = g.member.Read(p)
	}
	g.isInMember = err == nil
	if err == nil || errors.Is(err, io.EOF) {
		return n, nil
	}
	return n, fmt.Errorf("the compressed data is damaged: %w", err)
}
