# shellcheck shell=bash
# Sourced by the scripts that pack release files, so that one commit always gives the same archives.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$(dirname "${BASH_SOURCE[0]}")" log -1 --format=%ct 2>/dev/null || date +%s)}

# tar_as UID ARGUMENT...: the result depends neither on who runs it nor on when.
tar_as() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner --owner="$1" --group="$1" "${@:2}"; }
