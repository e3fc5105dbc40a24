package daemon

import (
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"github.com/perigee-sched/perigee/config"
)

// Executor is the perigee-executor binary that agents run.
type Executor struct {
	*os.File
	SHA256 string // in hexadecimal
	// Loader is the dynamic loader that the executor needs on a machine, or "" if it needs none or that
	// is unknown.
	Loader string
	// Machine is the architecture of the binary, as printed by uname; "" if unknown.
	Machine string
}

// OpenExecutor opens the executor that the configuration names.
func OpenExecutor(c config.Executor) (*Executor, error) {
	path, err := c.Binary()
	if err != nil {
		return nil, fmt.Errorf("find perigee-executor: %w", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf(
			"the executor that agents are to run: %w; build it beside this program, or set executor.path", err)
	}
	own, _ := debug.ReadBuildInfo()
	other, _ := buildinfo.Read(f) // nil for a wrapper script
	if isOtherVersion(own, other) {
		f.Close()
		return nil, fmt.Errorf("the executor %s has version %s, and this scheduler %s: "+
			"install perigee-executor from the same release, or set executor.path", path, other.Main.Version, own.Main.Version)
	}
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		f.Close()
		return nil, fmt.Errorf("read the executor that agents are to run: %w", err)
	}
	x := &Executor{File: f, SHA256: hex.EncodeToString(h.Sum(nil))}
	x.Loader, x.Machine = inspectELF(f)
	return x, nil
}

// isOtherVersion reports whether two programs are known to be built from different versions of one module.
func isOtherVersion(a, b *debug.BuildInfo) bool {
	hasVersion := func(info *debug.BuildInfo) bool { return info != nil && strings.HasPrefix(info.Main.Version, "v") }
	return hasVersion(a) && hasVersion(b) && a.Main.Path == b.Main.Path && a.Main.Version != b.Main.Version
}

// machines lists the architectures that Mesos runs on.
var machines = map[elf.Machine]string{
	elf.EM_X86_64: "x86_64", elf.EM_AARCH64: "aarch64", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x",
}

// inspectELF returns the dynamic loader and architecture of a binary; both are "" if it is not an ELF file.
func inspectELF(program io.ReaderAt) (loader, machine string) {
	f, err := elf.NewFile(program)
	if err != nil {
		return "", ""
	}
	for _, segment := range f.Progs {
		if segment.Type == elf.PT_INTERP {
			name, _ := io.ReadAll(segment.Open()) // only for display
			loader = strings.TrimRight(string(name), "\x00")
		}
	}
	return loader, machines[f.Machine]
}
