package artifact

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/flate"
)

// maxEntries bounds the number of entries per archive.
const maxEntries = 1 << 20

// maxPath bounds the length of an entry's path. With the directory of the sandbox or the cache, it fits Linux's limit.
const maxPath = 3500

// The systems whose zip files have modes.
const zipOfUnix, zipOfMacOS = 3, 19

var errSpecialFile = errors.New("it is a device, a pipe or a socket: remove it from the archive")

// unpacker writes an archive's entries below a directory of the sandbox. It rejects paths outside the sandbox, and
// writes nothing through a link. So symbolic links may lead anywhere, as those of a virtual environment must: the task
// could create them as well.
type unpacker struct {
	*writer
	dir       string
	remaining int64 // remaining size limit in bytes
	entries   int
}

// unpack unpacks an archive into dir. For a zip file, r must be an *os.File.
func (w *writer) unpack(ctx context.Context, format string, r io.Reader, dir string) error {
	if isTasksCopy := w.Manifest != nil; isTasksCopy { // its archive is on the agent by now
		defer BeginCopy(ctx)()
	}
	u := &unpacker{writer: w, dir: dir, remaining: MaxSize}
	_, err := w.enter(dir)
	if err == nil {
		err = u.unpackEntries(ctx, format, r)
	}
	if err != nil {
		return fmt.Errorf("unpack: %w", err)
	}
	return nil
}

// unpackEntries recognizes compression by the content, as tar does.
func (u *unpacker) unpackEntries(ctx context.Context, format string, r io.Reader) error {
	if format == ".zip" {
		return u.unpackZip(ctx, r.(*os.File))
	}
	input := bufio.NewReaderSize(r, len(gzipMagic)) // a larger buffer would copy the content once more
	switch start, err := input.Peek(len(gzipMagic)); {
	case errors.Is(err, io.EOF):
		return errors.New("the archive is an empty file")
	case err != nil:
		return err
	case string(start) != gzipMagic:
		return u.unpackTar(ctx, input)
	}
	decompressed := newReadAhead(&gzipReader{input: bufio.NewReaderSize(input, chunkSize)})
	defer decompressed.close()
	if err := u.unpackTar(ctx, decompressed); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, io.LimitReader(decompressed, u.remaining)) // gzip's checksum is at the end
	if errors.Is(err, errNoMember) {                                         // the archive was complete
		return nil
	}
	return err
}

func (u *unpacker) unpackTar(ctx context.Context, r io.Reader) error {
	t := tar.NewReader(r)
	for ctx.Err() == nil {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := u.writeTarEntry(h, t); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return context.Cause(ctx)
}

func (u *unpacker) writeTarEntry(h *tar.Header, r io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader {
		return nil // created by git
	}
	name, err := u.entryPath(h.Name)
	if err != nil {
		return err
	}
	mode := h.FileInfo().Mode()
	switch h.Typeflag {
	case tar.TypeDir:
		return u.writeDir(name, mode)
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		return u.writeFile(archivedFile{name: name, mode: mode, modified: h.ModTime, isSparse: isSparse(h)}, r)
	case tar.TypeSymlink:
		return u.writeSymlink(name, h.Linkname)
	case tar.TypeLink:
		return u.writeHardLink(name, h.Linkname)
	}
	return errSpecialFile
}

// isSparse reports whether tar -S has stored a file with holes, in any of its formats.
func isSparse(h *tar.Header) bool {
	return h.Typeflag == tar.TypeGNUSparse || h.PAXRecords["GNU.sparse.size"]+h.PAXRecords["GNU.sparse.realsize"] != ""
}

func (u *unpacker) unpackZip(ctx context.Context, file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	z, err := zip.NewReader(file, info.Size())
	if err != nil {
		return err
	}
	z.RegisterDecompressor(zip.Deflate, reuseInflater())
	for _, f := range z.File {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := u.writeZipEntry(f); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return nil
}

// reuseInflater returns a decompressor for one entry at a time.
func reuseInflater() zip.Decompressor {
	input := bufio.NewReaderSize(nil, chunkSize)
	inflater := flate.NewReader(input)
	return func(r io.Reader) io.ReadCloser {
		input.Reset(r)
		_ = inflater.(flate.Resetter).Reset(input, nil) // cannot fail
		return inflater
	}
}

func (u *unpacker) writeZipEntry(f *zip.File) error {
	name, err := u.entryPath(f.Name)
	if err != nil {
		return err
	}
	mode := f.Mode()
	if system := f.CreatorVersion >> 8; system != zipOfUnix && system != zipOfMacOS {
		mode &^= 0o022 // it has no modes, and the default lets everybody write
		if mode.IsDir() {
			mode |= 0o755
		}
	}
	if mode.IsDir() {
		return u.writeDir(name, mode)
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	switch mode.Type() {
	case 0:
		return u.writeFile(archivedFile{name: name, mode: mode, modified: f.Modified}, r)
	case fs.ModeSymlink:
		target, err := io.ReadAll(io.LimitReader(r, 4<<10))
		if err != nil {
			return err
		}
		return u.writeSymlink(name, string(target))
	}
	return errSpecialFile
}

// entryPath validates an entry's name, counts the entry, and returns its path in the sandbox.
func (u *unpacker) entryPath(name string) (string, error) {
	u.entries++
	if u.entries > maxEntries {
		return "", fmt.Errorf("more than %d entries", maxEntries)
	}
	clean := path.Clean(name)
	if strings.ContainsRune(name, 0) || !filepath.IsLocal(clean) {
		return "", errors.New("its path is outside the sandbox")
	}
	full := path.Join(u.dir, clean)
	if len(full) > maxPath {
		return "", fmt.Errorf("its path is longer than %d bytes", maxPath)
	}
	if isReserved(full) {
		return "", errors.New("this name is reserved")
	}
	return full, nil
}

// archivedFile is a regular file in an archive.
type archivedFile struct {
	name     string
	mode     fs.FileMode
	modified time.Time
	isSparse bool
}

func (u *unpacker) writeFile(f archivedFile, r io.Reader) error {
	return u.writer.writeFile(f.name, f.mode.Perm(), f.modified, func(file rawFile) error {
		n, err := u.copyContent(file, io.LimitReader(r, u.remaining+1), f.isSparse)
		u.remaining -= n
		if u.remaining < 0 {
			return fmt.Errorf("the archive is larger than %s", formatSize(MaxSize))
		}
		return err
	})
}

func (u *unpacker) writeHardLink(name, target string) error {
	from, err := u.entryPath(target)
	if err != nil {
		return fmt.Errorf("it links to %s: %w", target, err)
	}
	if from == name { // tar stores a file that it was given twice like this
		return nil
	}
	return u.writer.writeHardLink(name, from)
}
