package artifact

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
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
)

// maxEntries bounds the number of entries per archive.
const maxEntries = 1 << 20

// unpacker writes an archive's entries below a directory of the sandbox. os.Root prevents writes
// anywhere else, and additional checks reject archives with paths or links outside the sandbox.
type unpacker struct {
	Sandbox
	dir       string
	remaining int64 // remaining size limit in bytes
	entries   int
	links     []string // checked at the end
}

// unpack unpacks file into dir.
func (s Sandbox) unpack(ctx context.Context, format string, file *os.File, dir string) error {
	u := &unpacker{Sandbox: s, dir: dir, remaining: MaxSize}
	err := u.unpack(ctx, format, file)
	if err == nil {
		err = u.checkLinks()
	}
	if err != nil {
		return fmt.Errorf("unpack: %w", err)
	}
	return nil
}

func (u *unpacker) unpack(ctx context.Context, format string, file *os.File) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	switch format {
	case ".zip":
		return u.unpackZip(ctx, file)
	case ".tar":
		return u.unpackTar(ctx, file)
	}
	z, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	defer z.Close()
	return u.unpackTar(ctx, z)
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
	mode := fs.FileMode(h.Mode) & 0o777
	switch h.Typeflag {
	case tar.TypeDir:
		return u.writeDir(name, mode)
	case tar.TypeReg:
		return u.writeFile(name, mode, h.ModTime, r)
	case tar.TypeSymlink:
		return u.writeSymlink(name, h.Linkname)
	case tar.TypeLink:
		return u.writeHardLink(name, h.Linkname)
	}
	return fmt.Errorf("entries of type %q are not allowed", h.Typeflag)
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

func (u *unpacker) writeZipEntry(f *zip.File) error {
	name, err := u.entryPath(f.Name)
	if err != nil {
		return err
	}
	mode := f.Mode()
	if mode.IsDir() {
		return u.writeDir(name, mode.Perm())
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	switch mode.Type() {
	case 0:
		return u.writeFile(name, mode.Perm(), f.Modified, r)
	case fs.ModeSymlink:
		target, err := io.ReadAll(io.LimitReader(r, 4<<10))
		if err != nil {
			return err
		}
		return u.writeSymlink(name, string(target))
	}
	return fmt.Errorf("entries of type %s are not allowed", mode.Type())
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
	if isReserved(full) {
		return "", errors.New("this name is reserved")
	}
	return full, nil
}

func (u *unpacker) writeDir(name string, mode fs.FileMode) error {
	if err := u.mkdirAll(name); err != nil || name == "." {
		return err
	}
	// The owner must have access, and so must later entries.
	return u.Root.Chmod(name, mode|0o700)
}

// preparePath removes an existing file before an entry is written. The parent directories must not be links:
// otherwise later entries could end up in unexpected places.
func (u *unpacker) preparePath(name string) error {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if info, err := u.Root.Lstat(dir); err == nil && !info.IsDir() {
			return fmt.Errorf("%s is not a directory", dir)
		}
	}
	if err := u.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	if err := u.Root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (u *unpacker) writeFile(name string, mode fs.FileMode, modified time.Time, r io.Reader) error {
	if err := u.preparePath(name); err != nil {
		return err
	}
	f, err := u.Root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	n, err := io.Copy(f, io.LimitReader(r, u.remaining+1))
	if err != nil {
		return err
	}
	u.remaining -= n
	if u.remaining < 0 {
		return fmt.Errorf("the archive is larger than %s", formatSize(MaxSize))
	}
	if err := f.Chmod(mode | 0o400); err != nil {
		return err
	}
	if !modified.IsZero() {
		// Python compares these times to find outdated bytecode.
		if err := u.Root.Chtimes(name, modified, modified); err != nil {
			return err
		}
	}
	return u.finalize(name)
}

func (u *unpacker) writeSymlink(name, target string) error {
	if path.IsAbs(target) || !filepath.IsLocal(path.Join(path.Dir(name), target)) {
		return fmt.Errorf("it links to %s, which is outside the sandbox", target)
	}
	if err := u.preparePath(name); err != nil {
		return err
	}
	if err := u.Root.Symlink(target, name); err != nil {
		return err
	}
	u.links = append(u.links, name)
	return u.finalize(name)
}

func (u *unpacker) writeHardLink(name, target string) error {
	from, err := u.entryPath(target)
	if err != nil {
		return fmt.Errorf("it links to %s: %w", target, err)
	}
	info, err := u.Root.Lstat(from)
	if err != nil {
		return err
	}
	if info.Mode().Type() == fs.ModeSymlink { // a relative target may resolve differently from the new location
		to, err := u.Root.Readlink(from)
		if err != nil {
			return err
		}
		return u.writeSymlink(name, to)
	}
	if err := u.preparePath(name); err != nil {
		return err
	}
	if err := u.Root.Link(from, name); err != nil {
		return err
	}
	return u.Manifest.add(name)
}

// checkLinks resolves all links, because a link may lead outside through other links.
func (u *unpacker) checkLinks() error {
	for _, name := range u.links {
		if _, err := u.Root.Stat(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("link %s: %w", name, err)
		}
	}
	return nil
}
