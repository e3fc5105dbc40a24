package api

import "strconv"

// importedMemoryVariables have the memory that a job had at its import, in MiB. Start scripts size heaps by them.
var importedMemoryVariables = []string{
	"MARATHON_APP_RESOURCE_MEM", "MARATHON_CONTAINER_RESOURCE_MEM", "CHRONOS_RESOURCE_MEM",
}

// warnImportedMemory warns of variables that promise a program more memory than it has.
func (s *Spec) warnImportedMemory(warn func(format string, args ...any)) {
	const rounding = 1 // MiB
	limit := s.Resources.Memory
	for _, name := range importedMemoryVariables {
		promised, err := strconv.ParseFloat(s.Env[name], 64)
		if err == nil && limit > 0 && promised >= limit.Mebi()+rounding {
			warn("env.%s is %.1f, but resources.memory is only %s, so a program that relies on it may run out of "+
				"memory: set it to \"%.1f\"", name, promised, limit, limit.Mebi())
		}
	}
}
