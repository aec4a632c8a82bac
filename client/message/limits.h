/* limits.h - sizes that messages, connections and routes have in common. */
#ifndef CLIENT_MESSAGE_LIMITS_H
#define CLIENT_MESSAGE_LIMITS_H

#define ADDRESS_MAX    280u /* "host:port" with NUL */
#define ROUTE_NAME_MAX 128u /* broker and cluster names with NUL; longer ones are not taken */

#endif
