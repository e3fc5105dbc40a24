package artifact

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/process"
)

func newSandbox(t testing.TB) (Sandbox, string) {
	dir := filepath.Join(t.TempDir(), "sandbox")
	require.NoError(t, os.Mkdir(dir, 0o755))
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	return Sandbox{Root: root, Owner: process.CurrentUser()}, dir
}

func (s Sandbox) unpack(ctx context.Context, format string, file *os.File, dir string) error {
	w, err := s.newWriter()
	if err != nil {
		return err
	}
	defer w.close()
	return w.unpack(ctx, format, file, dir)
}

// archive returns a tar file. The content of a regular file is its own name.
func archive(t testing.TB, entries ...tar.Header) *os.File {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range entries {
		if h.Typeflag == tar.TypeReg {
			h.Size = int64(len(h.Name))
		}
		require.NoError(t, w.WriteHeader(&h))
		if h.Typeflag == tar.TypeReg {
			_, err := w.Write([]byte(h.Name))
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	return fileOf(t, b.Bytes())
}

func fileOf(t testing.TB, b []byte) *os.File {
	f, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	t.Cleanup(func() { f.Close() })
	_, err = f.WriteAt(b, 0)
	require.NoError(t, err)
	return f
}

func regular(name string) tar.Header {
	return tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644}
}

func link(name, to string) tar.Header {
	return tar.Header{Name: name, Linkname: to, Typeflag: tar.TypeSymlink}
}

func hard(name, to string) tar.Header {
	return tar.Header{Name: name, Linkname: to, Typeflag: tar.TypeLink}
}

func folder(name string) tar.Header {
	return tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o755}
}

func TestUnpack_NothingLeavesTheSandbox(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		entries []tar.Header
		message string
	}{
		"parent":                   {[]tar.Header{regular("../evil")}, "../evil: its path is outside the sandbox"},
		"parent inside":            {[]tar.Header{regular("a/../../evil")}, "its path is outside the sandbox"},
		"absolute":                 {[]tar.Header{regular("/evil")}, "its path is outside the sandbox"},
		"through a link":           {[]tar.Header{link("l", "."), regular("l/evil")}, "l is not a directory"},
		"through a link up":        {[]tar.Header{link("l", ".."), regular("l/evil")}, "l is not a directory"},
		"hard link through a link": {[]tar.Header{link("l", "/etc"), hard("h", "l/passwd")}, "path escapes"},
		"hard link":                {[]tar.Header{hard("h", "../../etc/passwd")}, "its path is outside the sandbox"},
		"device": {[]tar.Header{{Name: "null", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3}},
			"null: it is a device"},
		"reserved":         {[]tar.Header{regular("./stdout")}, "this name is reserved"},
		"long path":        {[]tar.Header{regular(strings.Repeat("d/", maxPath/2) + "f")}, "longer than 3500 bytes"},
		"file as a folder": {[]tar.Header{regular("f"), regular("f/g")}, "f is not a directory"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, dir := newSandbox(t)
			err := s.unpack(context.Background(), ".tar", archive(t, test.entries...), ".")
			require.ErrorContains(t, err, test.message)
			entries, err := os.ReadDir(filepath.Dir(dir))
			require.NoError(t, err)
			require.Len(t, entries, 1, "only the sandbox itself")
		})
	}
}

func TestUnpack_AllowedEntries(t *testing.T) {
	t.Parallel()
	s, dir := newSandbox(t)
	setuid := regular("bin/su")
	setuid.Mode = 0o4755
	f := archive(t, folder("./"), folder("closed"), setuid, link("bin/alias", "su"), link("bin/later", "../lib/x"),
		hard("copy", "bin/su"), link("bin/python", "/usr/bin/python3"),
		regular("twice"), regular("twice"), tar.Header{
			Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": "git"},
		})
	require.NoError(t, s.unpack(context.Background(), ".tar", f, "."))
	for name, want := range map[string]string{
		"bin/su": "bin/su", "bin/alias": "bin/su", "copy": "bin/su", "twice": "twice",
	} {
		b, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, string(b))
	}
	target, err := os.Readlink(filepath.Join(dir, "bin/python"))
	require.NoError(t, err)
	require.Equal(t, "/usr/bin/python3", target)
	info, err := os.Stat(filepath.Join(dir, "bin/su"))
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o755), info.Mode(), "never setuid")
}

func TestUnpack_GzipIsVerifiedToItsEnd(t *testing.T) {
	t.Parallel()
	plain, err := os.ReadFile(archive(t, regular("the-content")).Name())
	require.NoError(t, err)
	store := func(part []byte) []byte {
		var b bytes.Buffer
		z, _ := gzip.NewWriterLevel(&b, gzip.NoCompression)
		_, err := z.Write(part)
		require.NoError(t, errors.Join(err, z.Close()))
		return b.Bytes()
	}
	whole := store(plain)
	flipped := slices.Clone(whole)
	flipped[bytes.LastIndex(flipped, []byte("the-content"))] ^= 1
	for name, c := range map[string]struct {
		content []byte
		message string
	}{
		"whole":          {whole, ""},
		"not compressed": {plain, ""},
		"members":        {slices.Concat(store(plain[:515]), store(nil), store(plain[515:])), ""},
		"padded":         {slices.Concat(whole, make([]byte, 3)), ""},
		"flipped bit":    {flipped, "the compressed data is damaged: gzip: invalid checksum"},
		"no checksum":    {whole[:len(whole)-8], "the compressed data is damaged: unexpected EOF"},
		"half a header":  {slices.Concat(whole, whole[:5]), "the compressed data is damaged: unexpected EOF"},
		"damaged member": {slices.Concat(store(plain[:1024]), store(plain[1024:])[1:]), "ends before the archive does"},
		"empty":          {nil, "the archive is an empty file"},
	} {
		for _, format := range []string{".tar", ".tgz"} {
			s, _ := newSandbox(t)
			err := s.unpack(t.Context(), format, fileOf(t, c.content), ".")
			if c.message != "" {
				require.ErrorContains(t, err, c.message, name)
				continue
			}
			require.NoError(t, err, name)
			text, err := s.Root.ReadFile("the-content")
			require.NoError(t, err, name)
			require.Equal(t, "the-content", string(text), name)
		}
	}
}

func TestUnpack_GivesNobodyMoreAccessThanTheArchive(t *testing.T) {
	t.Parallel()
	s, _ := newSandbox(t)
	shared := folder("shared")
	shared.Mode = 0o3777
	require.NoError(t, s.unpack(t.Context(), ".tar", archive(t, shared), "."))
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range []string{"windows/", "windows/file"} {
		_, err := z.Create(name) // without a mode
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	require.NoError(t, s.unpack(t.Context(), ".zip", fileOf(t, b.Bytes()), "."))
	for name, want := range map[string]fs.FileMode{
		"shared": fs.ModeDir | fs.ModeSticky | 0o777, "windows": fs.ModeDir | 0o755, "windows/file": 0o644,
	} {
		info, err := s.Root.Stat(name)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode(), name)
	}
}

func TestUnpack_Zip(t *testing.T) {
	t.Parallel()
	pack := func(name string, mode fs.FileMode, body string) *os.File {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		h := &zip.FileHeader{Name: name, Method: zip.Deflate}
		h.SetMode(mode)
		w, err := z.CreateHeader(h)
		require.NoError(t, err)
		_, err = w.Write([]byte(body))
		require.NoError(t, err)
		require.NoError(t, z.Close())
		return fileOf(t, b.Bytes())
	}
	s, dir := newSandbox(t)
	require.NoError(t, s.unpack(context.Background(), ".zip", pack("a/b", 0o755, "body"), "."))
	b, err := os.ReadFile(filepath.Join(dir, "a/b"))
	require.NoError(t, err)
	require.Equal(t, "body", string(b))
	err = s.unpack(context.Background(), ".zip", pack("../evil", 0o644, ""), ".")
	require.ErrorContains(t, err, "outside the sandbox")
	require.NoError(t, s.unpack(context.Background(), ".zip", pack("l", fs.ModeSymlink|0o777, ".."), "."))
	require.ErrorContains(t, s.unpack(context.Background(), ".zip", pack("l/evil", 0o644, ""), "."), "not a directory")
	require.Error(t, s.unpack(context.Background(), ".zip", fileOf(t, []byte("no zip")), "."))
	require.Error(t, s.unpack(context.Background(), ".tgz", fileOf(t, []byte("no gzip")), "."))
}

// FuzzUnpack checks that no archive can create files outside the sandbox.
func FuzzUnpack(f *testing.F) {
	for _, file := range []*os.File{
		archive(f, regular("a"), link("l", "a"), folder("d")), archive(f, regular("../x")),
		archive(f, link("l", "."), hard("h", "l")),
	} {
		b, err := os.ReadFile(file.Name())
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, dir := newSandbox(t)
		_ = s.unpack(context.Background(), ".tar", fileOf(t, b), ".") // most inputs are not valid archives
		entries, err := os.ReadDir(filepath.Dir(dir))
		require.NoError(t, err)
		require.Len(t, entries, 1)
	})
}
