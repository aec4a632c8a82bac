/*
 * log_file.h - a copy of a daemon's log in a file (the setting logFile), for scripts that read RocketMQ's log files.
 *
 * A thread of its own writes the file, so no other thread waits for its disk. Standard error remains the log of record:
 * while the file's disk stalls, lines beyond a limit are left out of the copy.
 */
#ifndef COMMON_LOG_FILE_H
#define COMMON_LOG_FILE_H

/* At this size the file is renamed to PATH.1, which replaces the one before. */
#define LOG_FILE_MAX_BYTES (64u * 1024 * 1024)

/* Appends all further lines to `path`, and makes its folders. A file that cannot be written causes a warning. Call it
 * at most once, before other threads start. */
void log_file_start(const char *path);

#endif
