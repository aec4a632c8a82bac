#!/bin/sh
# backup.sh GROUP DIRECTORY KEEP: adds a verified backup to the directory, and then keeps only the newest ones.
set -eu
umask 027
mkdir -p "$2"
cd "$2"
find . -name '*.partial' -mmin +720 -exec rm {} + # A pod that was killed has left these.
partial=$(hostname).partial
trap 'rm -f "$partial"' EXIT
name=$(date -u +%Y%m%dT%H%M%SZ).tar
mqadmin backup -g "$1" --wait 120 -o - >"$partial"
sync "$partial"
mqadmin verifyBackup -i "$partial"
mv "$partial" "$name"
sync .
printf '%s\n' ????????T??????Z.tar | sort -r | tail -n "+$(($3 + 1))" | xargs -r rm
