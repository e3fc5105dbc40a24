package machinecode

import (
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramsMatchTheirSource(t *testing.T) {
	for source, code := range map[string][]byte{"asm/init_amd64.s": initAMD64, "asm/pause_amd64.s": pauseAMD64} {
		assembled := assemble(t, source)
		require.Equal(t, assembled, code, "programs.go needs this code for %s:\n%#v", source, assembled)
	}
}

// hexdumpLine matches the bytes in a line of the assembler's listing.
var hexdumpLine = regexp.MustCompile(`(?m)^\t0x[0-9a-f]{4}((?: [0-9a-f]{2})+)  `)

// assemble uses Go's assembler, which can target amd64 on every machine.
func assemble(t *testing.T, source string) (code []byte) {
	require.FileExists(t, source) // also tells Go's test cache about the file
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	headers := filepath.Join(strings.TrimSpace(string(goroot)), "pkg", "include")
	object := filepath.Join(t.TempDir(), "program.o")
	cmd := exec.Command("go", "tool", "asm", "-S", "-p", "main", "-I", headers, "-o", object, source)
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64")
	listing, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", listing)
	for _, match := range hexdumpLine.FindAllStringSubmatch(string(listing), -1) {
		code, err = hex.AppendDecode(code, []byte(strings.ReplaceAll(match[1], " ", "")))
		require.NoError(t, err)
	}
	return code
}
