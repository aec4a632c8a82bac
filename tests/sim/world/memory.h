/* memory.h - the simulator's malloc keeps freed blocks for the next request; memory.c says why. */
#ifndef TESTS_SIM_MEMORY_H
#define TESTS_SIM_MEMORY_H

/* Gives them back to the C library, before the heap is measured. */
void memory_release_spare(void);

#endif
