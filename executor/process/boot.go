package process

import (
	"os"
	"strings"
	"sync"
)

// BootID returns an ID that changes with every boot, or "" if it is unknown.
var BootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})
